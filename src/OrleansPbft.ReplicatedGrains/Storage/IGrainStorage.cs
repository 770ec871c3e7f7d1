namespace OrleansPbft.ReplicatedGrains;

/// <summary>A state or collection of a grain, as one call uses it.</summary>
internal interface IGrainStorage
{
    /// <summary>Writes the objects that the grain has loaded, which it may have changed in place.</summary>
    /// <param name="owners">
    /// Tracks the grain's objects that were already serialized, to detect an object that two values share.
    /// </param>
    void Flush(ObjectOwners owners);

    /// <summary>The objects that the grain has loaded.</summary>
    IEnumerable<TrackedValue> Loaded { get; }

    void Delete();
}
