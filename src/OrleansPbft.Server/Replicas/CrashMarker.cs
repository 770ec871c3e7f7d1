using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.Server;

/// <summary>
/// Records in a file which job each replica of this process runs, and perhaps which call. After a crash, the next
/// start finds those marks in the file. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>The file is never flushed, because the operating system keeps the writes of a process that ends. It is not
/// mapped into memory, because an error of the disk would then end the process.</para>
/// <para>Each replica has a region for its job, and one for each abandoned read that still runs. A region begins with
/// an <see cref="IncidentKind"/>, or with zero if it is empty.</para>
/// </remarks>
internal sealed class CrashMarker(string path) : IDisposable
{
    private const int RegionBytes = 4096; // the names of a class, a method and a user take up to 1 KiB each

    private readonly SafeFileHandle _file = File.OpenHandle(
        PrivateFiles.CreateIfMissing(path),
        FileMode.Open,
        FileAccess.ReadWrite
    );
    private readonly BinaryWriter _writer = new(new MemoryStream());

    /// <param name="place">Below <see cref="ServiceThread.MaxAbandonedReads"/>.</param>
    public static int RegionOfAbandonedRead(ReplicaId replica, int place) =>
        ((1 + place) * ClusterSize.MaxReplicas) + replica.Index;

    /// <summary>Returns an incident for each mark in the file.</summary>
    /// <exception cref="IOException">The file is damaged, or cannot be read.</exception>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public IEnumerable<Incident> Read(DateTimeOffset now)
    {
        var region = new byte[RegionBytes];
        for (var index = 0; index < (1 + ServiceThread.MaxAbandonedReads) * ClusterSize.MaxReplicas; index++)
        {
            var length = RandomAccess.Read(_file, region, index * RegionBytes);
            using var reader = new BinaryReader(new MemoryStream(region, 0, length));
            var kind = length == 0 ? default : (IncidentKind)reader.ReadByte();
            if (kind is not (IncidentKind.CrashInTrial or IncidentKind.CrashInRead))
                continue;
            int? position = reader.ReadBoolean() ? reader.ReadInt32() : null;
            CallPattern? call = position is null
                ? null
                : new(
                    reader.ReadString(),
                    reader.ReadUInt32(),
                    new UInt128(reader.ReadUInt64(), reader.ReadUInt64()),
                    reader.ReadString()
                );
            TrialPosition? trial =
                kind == IncidentKind.CrashInTrial ? new(reader.ReadInt64(), reader.ReadString(), position) : null;
            yield return new(kind, call, now, trial);
        }
    }

    /// <param name="running">The call that the job is about to run; null to mark only the job.</param>
    public void Write(int region, ServiceJob job, (int Position, CallName Name)? running)
    {
        var bytes = (MemoryStream)_writer.BaseStream;
        bytes.SetLength(0);
        _writer.Write((byte)(job is Trial ? IncidentKind.CrashInTrial : IncidentKind.CrashInRead));
        _writer.Write(running is not null);
        if (running is var (position, name))
        {
            var call = CallPattern.Of(name);
            _writer.Write(position);
            _writer.Write(call.Method);
            _writer.Write(call.KeyHash!.Value);
            _writer.Write((ulong)(name.Client.Value >> 64));
            _writer.Write((ulong)(name.Client.Value & ulong.MaxValue));
            _writer.Write(call.User!);
        }

        if (job is Trial trial)
        {
            _writer.Write(trial.Sequence.Value);
            _writer.Write(trial.Draft.Digest.ToHex());
        }

        RandomAccess.Write(_file, bytes.GetBuffer().AsSpan(0, (int)bytes.Length), region * RegionBytes);
    }

    public void Clear(int region) => RandomAccess.Write(_file, "\0"u8, region * RegionBytes);

    public void ClearAll() => RandomAccess.SetLength(_file, 0);

    public void Dispose()
    {
        _file.Dispose();
        _writer.Dispose();
    }
}
