namespace OrleansPbft.ReplicatedGrains;

/// <summary>A component of an activation that sees each stored value after it was read, before the grain can change it.</summary>
internal interface IReadRecorder
{
    /// <param name="key">The member of the grain's record, or the key of a collection entry's row.</param>
    /// <param name="stored">Empty if an existing grain has not stored the value yet.</param>
    void OnRead(string key, Codec codec, ReadOnlyMemory<byte> stored, object? value);
}
