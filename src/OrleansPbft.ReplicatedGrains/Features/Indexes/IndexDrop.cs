namespace OrleansPbft.ReplicatedGrains;

/// <summary>The scan that deletes the terms of a removed index from the <see cref="GrainMetadata"/>. No grain runs.</summary>
/// <param name="Prefix">The prefix that the index's rows had.</param>
internal sealed record IndexDrop(
    string Grain,
    string Key,
    string Name,
    long Due,
    string Prefix,
    string Last,
    int Suspects = 0
) : GrainScan(Grain, Key, Name, Due, Prefix, Last, Suspects)
{
    /// <summary>The discriminator of this kind of work in its stored form.</summary>
    public const string Kind = "drop";

    /// <summary>Differs from that of the index's fill, which may still be queued with the same due time.</summary>
    public override string SortKey => Prefix + Kind;

    public override string Describe() => "removal of the index";

    public override void Run(GrainTransaction transaction)
    {
        var state = transaction.State;
        string[] keys = [.. state.Keys(GrainMetadata.KeyOf(new(Grain, "")), Key, Last + '\0').Take(MaxGrains + 1)];
        var chars = 0;
        foreach (var (visited, key) in keys.Index())
        {
            if (visited == MaxGrains || chars > MaxCharsOf(transaction))
            {
                new WorkStore(state).Add(ContinueAt(key, transaction.Timestamp));
                return;
            }

            new GrainMetadata(state, new(Grain, key)).Set(IndexStore.NameOfTerm(Prefix), null);
            chars += key.Length;
        }
    }
}
