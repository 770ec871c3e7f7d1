namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A persistent state or collection of a grain, with the objects that were deserialized from it during one grain call.
/// </summary>
internal interface IGrainStorage
{
    /// <summary>Writes the objects that the grain has loaded, which it may have changed in place.</summary>
    /// <param name="owners">
    /// Tracks the grain's objects that were already serialized, to detect an object that two values share.
    /// </param>
    void Flush(ObjectOwners owners);

    IEnumerable<TrackedValue> Loaded { get; }

    void Delete();
}
