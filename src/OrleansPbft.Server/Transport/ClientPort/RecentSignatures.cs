namespace OrleansPbft.Server;

/// <summary>Recognises repeated requests by the first eight bytes of their signatures. Thread-safe.</summary>
internal sealed class RecentSignatures
{
    private const int Capacity = 65_536;

    private readonly ulong[] _recent = new ulong[Capacity];

    /// <summary>Remembers a signature, and says whether it came lately.</summary>
    public bool IsRepeated(ReadOnlySpan<byte> signature)
    {
        if (signature.Length < sizeof(ulong))
            return false;
        var prefix = BitConverter.ToUInt64(signature);
        return Interlocked.Exchange(ref _recent[prefix % Capacity], prefix) == prefix;
    }
}
