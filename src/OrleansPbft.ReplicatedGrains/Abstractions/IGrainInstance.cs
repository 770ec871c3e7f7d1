namespace OrleansPbft.ReplicatedGrains;

/// <summary>A grain or a reference to one.</summary>
internal interface IGrainPathSource
{
    GrainPath Path { get; }

    /// <exception cref="CodecException">The reference would not be the same after it was stored or sent.</exception>
    void RequireStorable() { }
}

/// <summary>What the runtime needs of a <see cref="ReplicatedGrain"/>, which in turn uses all features.</summary>
internal interface IGrainInstance : IGrainBase, IGrainPathSource
{
    IEnumerable<string>? ListOwners();

    /// <summary>A call or the activation has returned, and the grain is not saved yet.</summary>
    void OnCallEnding();
}
