using System.Buffers.Binary;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>A set of keys in a temporary file, because every row of a table may fail. It is a hash table with linear probing.</summary>
/// <param name="capacity">The most keys that are added.</param>
internal sealed class KeySet(long capacity) : IDisposable
{
    private const int SlotBytes = 16;

    private FileStream? _file;

    public void Add(string key)
    {
        _file ??= ScratchFile.Create();
        var digest = DigestOf(key);
        RandomAccess.Write(_file.SafeFileHandle, digest, Find(_file, digest).Offset);
    }

    public bool Contains(string key) => _file is not null && Find(_file, DigestOf(key)).IsTaken;

    public void Dispose() => _file?.Dispose();

    private static byte[] DigestOf(string key) => SHA256.HashData(Encoding.UTF8.GetBytes(key))[..SlotBytes];

    private (long Offset, bool IsTaken) Find(FileStream file, byte[] digest)
    {
        var slots = (2 * (ulong)capacity) + 1;
        Span<byte> found = stackalloc byte[SlotBytes];
        for (var slot = BinaryPrimitives.ReadUInt64LittleEndian(digest) % slots; ; slot = (slot + 1) % slots)
        {
            var offset = (long)slot * SlotBytes;
            if (RandomAccess.Read(file.SafeFileHandle, found, offset) == 0 || !found.ContainsAnyExcept((byte)0))
                return (offset, false);
            if (found.SequenceEqual(digest))
                return (offset, true);
        }
    }
}
