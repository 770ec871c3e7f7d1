using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// Fuzzes the reader of backups: the cluster file, the certificates and the ranges. An invalid backup must cause an
/// <see cref="InvalidDataException"/>. An accepted state must be complete, and its header canonically encoded.
/// </summary>
/// <remarks>
/// An input consists of the JSON of the backup's head, the state's header, its index and its ranges, with separators
/// between them. An input without a separator is used as the whole file. An input without a head goes straight to the
/// reader of states, which is much faster.
/// </remarks>
internal sealed class BackupTarget : ITarget
{
    private readonly string _path = Path.Combine(AppContext.BaseDirectory, $"{Environment.ProcessId}.backup");

    public AllocationLimit Limit => new(Fixed: 64 << 10, PerByte: 256);

    public IEnumerable<string> Tokens =>
        ["null", "null,", "[]", "{}", "\"\"", "\"a\":null,", "\\ud800", "\\u0000", "99999999999999999999"];

    private static ReadOnlySpan<byte> Separator => "\npart\n"u8;

    public IEnumerable<byte[]> Seeds()
    {
        var (single, state) = (Found(["a"]), StateOf(entries: 2));
        var listed = Found(["a"], isListed: true);
        var changes = Changes(
            (Setting.RoleAuthority, $"{Key("a/client").ClientId}"),
            (Setting.AddressOf("a"), "[2001:db8::1]:7000"),
            (Setting.RecoveredFrom, $"{single.Id}"),
            (Setting.RecoveredSequence, "128"),
            (Setting.RecoveredState, state.Digest.ToHex())
        );
        return
        [
            Seed(single, state),
            Seed(Found(), state),
            Seed(listed.Then(changes), listed.FinalState(changes), signers: []),
            Seed(file: null, state),
            Seed(file: null, StateOf(entries: 12)),
            Join(BackupFile.Encode(single, single.Current.Certify(state.Sequence, state.Header), state.ReadAll())),
        ];
    }

    public TestCase Prepare(byte[] input)
    {
        if (Repair.Split(input, Separator) is not [var head, var header, .. var parts])
            return Save(input);
        var chunks = RepairState(header, parts);
        if (head.Length == 0)
            return new(input.Length, () => Accepts(() => ReadEntries(chunks, header)));
        return Save([
            .. "OrleansPbft backup 7\n"u8,
            .. Frame(RepairHead(head, header)),
            .. chunks.SelectMany(static chunk => Frame([.. Encode(chunk.Id), .. chunk.Bytes.Span])),
            .. Frame([]),
        ]);
    }

    private TestCase Save(byte[] backup)
    {
        File.WriteAllBytes(_path, backup);
        return new(backup.Length, () => Accepts(Restore));
    }

    private void Restore()
    {
        using var backup = BackupFile.Open(_path);
        backup.CopyTo(new MemoryStateStorage()).Verify();
    }

    private static void ReadEntries(List<Chunk> chunks, byte[] header)
    {
        using var reader = new StateReader(chunks);
        Assert.True(header.AsSpan().SequenceEqual(reader.Header.Encode()), "The header has another encoding.");
        _ = reader.ReadEntries().Count();
    }

    private static bool Accepts(Action read)
    {
        try
        {
            read();
            return true;
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    /// <summary>Gives each range in the index the checksum of its rows, and the header the index's digest.</summary>
    private static List<Chunk> RepairState(byte[] header, List<byte[]> parts)
    {
        List<Chunk> chunks = [new(ChunkId.Header(default), header)];
        if (parts is not [var index, .. var rest])
            return chunks;
        chunks.Add(new(ChunkId.Index, index));
        var (ranges, end) = (new Queue<byte[]>(rest), 0);
        foreach (var (position, row) in (Row.DecodeAll(index) ?? []).Index())
        {
            end += row.Encoded.Length;
            if (
                row is not { Version: not 0, Key.Length: > 0, Value.Length: >= Digest.Bytes }
                || !ranges.TryDequeue(out var rows)
            )
                continue;
            chunks.Add(new(ChunkId.Range(position), rows));
            var hash = new LtHash();
            Row.DecodeAll(rows)?.ForEach(stored => hash.Add(row.KeySpan[0], stored.Encoded));
            if (Repair.IsWanted(index.AsSpan((end - Digest.Bytes)..end)))
                hash.Checksum.CopyTo(index.AsSpan(end - Digest.Bytes));
        }

        if (StateHeader.TryRead(header, out var read))
            (read with { Index = ContentDescriptor.Of(index) }).Encode().CopyTo(header, 0);
        return [.. chunks, .. ranges.Select(static rows => new Chunk(ChunkId.Index, rows))];
    }

    /// <summary>
    /// Adds the members' signatures to the backup's head, up to the first malformed part, which the decoder must
    /// reject.
    /// </summary>
    private static byte[] RepairHead(byte[] json, byte[] header)
    {
        if (Parse(json) is not { Cluster: { } cluster } head)
            return json;
        head = head with { State = head.State with { Header = header } };
        _ = Accepts(() =>
        {
            var epoch = new ClusterConfiguration(cluster.Founding);
            head = head with { Cluster = cluster with { Id = $"{epoch.Membership.Id}" } };
            Sign(cluster.Signatures, epoch, member => SigningInput.Founding(epoch).Sign(PairOf(member.AdminKey)));
            foreach (var end in cluster.Epochs.TakeWhile(static certificate => certificate is not null))
            {
                Certify(end.State, epoch); // in case the changes are malformed
                var next = epoch.Next(end.Changes);
                if (end.State.Header.Length >= Digest.Bytes && Repair.IsWanted(end.State.Header.AsSpan(^Digest.Bytes)))
                    next.Digest.CopyTo(end.State.Header.AsSpan(^Digest.Bytes));
                Certify(end.State, epoch);
                epoch = next;
            }

            Certify(head.State, epoch);
        });
        return JsonSerializer.SerializeToUtf8Bytes(head, BackupJson.Default.BackupHead);
    }

    private static BackupHead? Parse(byte[] json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, BackupJson.Default.BackupHead);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static void Certify(CertifiedState state, ClusterConfiguration epoch) =>
        Sign(state.Signatures, epoch, member =>
            SigningInput
                .Checkpoint(epoch.Membership.Id, epoch.ReplicaOf(member.Name)!.Value, state.Read().Id)
                .Sign(PairOf(member.VotingKey))
        );

    private static void Sign(Dictionary<string, byte[]> all, ClusterConfiguration epoch, Func<Member, byte[]> sign)
    {
        foreach (var member in epoch.Members)
        {
            if (all.GetValueOrDefault(member.Name) is { Length: EnvelopeEncoding.SignatureBytes } old)
                all[member.Name] = Repair.IsWanted(old) ? sign(member) : old;
        }
    }

    private static byte[] Seed(ClusterFile? file, StateSnapshot state, string[]? signers = null)
    {
        var head = file is null
            ? []
            : JsonSerializer.SerializeToUtf8Bytes(
                new(file.ToContent(), file.Current.Certify(state.Sequence, state.Header, signers) with { Header = [] }),
                BackupJson.Default.BackupHead
            );
        return [.. head, .. state.ReadAll().SelectMany(static chunk => (byte[])[.. Separator, .. chunk.Bytes.Span])];
    }

    /// <summary>Makes a state with ranges so small that a few entries need several of them.</summary>
    private static StateSnapshot StateOf(int entries)
    {
        var buffer = new StateBuffer(StateSnapshot.Empty(["S/0", "S/1", "S/2"], new MemoryStateStorage()));
        for (byte key = 0; key < entries; key++)
            buffer.Tables[key % 2].Apply(new([key], 0, [key]));
        return buffer.TakeSnapshot(new(128), new(7), Digest.Zero, rangeBytes: 400);
    }

    private static byte[] Encode(ChunkId id)
    {
        var bytes = new byte[ChunkId.EncodedBytes];
        var writer = new WireWriter(bytes);
        id.Write(ref writer);
        return bytes;
    }

    private static byte[] Frame(byte[] content) => [.. BitConverter.GetBytes(content.Length), .. content];

    private static byte[] Join(IEnumerable<ReadOnlyMemory<byte>> pieces) =>
        [.. pieces.SelectMany(static piece => piece.ToArray())];
}
