namespace OrleansPbft.ReplicatedGrains;

/// <summary>A state or collection of a grain, as one call uses it.</summary>
internal interface IGrainStorage
{
    /// <summary>Writes the objects that the grain has loaded, which it may have changed in place.</summary>
    /// <param name="owners">The objects of the grain that were written before.</param>
    void Flush(ObjectOwners owners);

    /// <summary>The objects that the grain has loaded.</summary>
    IEnumerable<TrackedValue> Loaded { get; }

    void Delete();
}
