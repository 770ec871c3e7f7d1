using System.Buffers.Binary;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.Server;

/// <summary>
/// A file that names the grain call which each replica of this process is running. After a crash, the next start finds
/// those calls in the file.
/// </summary>
/// <remarks>
/// <para>The file is never flushed, because the operating system keeps the writes of a process that ends. It is not
/// mapped into memory, because an error of the disk would then end the process.</para>
/// <para>Each replica has a slot: the caller (u128) ‖ the checksum of the key (u32) ‖ the method in UTF-8, padded with
/// zeros. A slot without a method is empty.</para>
/// </remarks>
internal sealed class CrashMarker(string path) : IDisposable
{
    private const int SlotBytes = 1024;
    private const int KeyOffset = 16;
    private const int MethodOffset = KeyOffset + sizeof(uint);

    private readonly SafeFileHandle _file = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite);
    private readonly CallPattern?[] _written = new CallPattern?[ClusterSize.MaxReplicas];

    /// <summary>Returns the calls in the file, and empties it.</summary>
    public List<CallPattern> TakeAll()
    {
        List<CallPattern> calls = [];
        Span<byte> slot = stackalloc byte[SlotBytes];
        for (var i = 0; i < ClusterSize.MaxReplicas && RandomAccess.Read(_file, slot, i * SlotBytes) == SlotBytes; i++)
        {
            var method = Encoding.UTF8.GetString(slot[MethodOffset..].TrimEnd((byte)0));
            var keyHash = BinaryPrimitives.ReadUInt32LittleEndian(slot[KeyOffset..]);
            if (method.Length > 0)
                calls.Add(new(method, keyHash, BinaryPrimitives.ReadUInt128LittleEndian(slot)));
        }

        Clear();
        return calls;
    }

    /// <summary>Returns the call in a replica's slot; null if the slot is empty.</summary>
    public CallPattern? Find(ReplicaId replica) => _written[replica.Index];

    /// <param name="call">A call with its key's checksum and its caller, or null to empty the replica's slot.</param>
    public void Write(ReplicaId replica, CallPattern? call)
    {
        Span<byte> slot = stackalloc byte[SlotBytes];
        slot.Clear();
        if (call is { } running)
        {
            BinaryPrimitives.WriteUInt128LittleEndian(slot, running.Caller!.Value);
            BinaryPrimitives.WriteUInt32LittleEndian(slot[KeyOffset..], running.KeyHash!.Value);
            _ = Encoding.UTF8.TryGetBytes(running.Method, slot[MethodOffset..], out _);
        }

        RandomAccess.Write(_file, slot, replica.Index * SlotBytes);
        _written[replica.Index] = call;
    }

    public void Clear()
    {
        RandomAccess.SetLength(_file, 0);
        Array.Clear(_written);
    }

    public void Dispose() => _file.Dispose();
}
