namespace OrleansPbft.Simulator.Storage;

/// <summary>What a crash does to data that was written but not flushed.</summary>
internal enum CrashOutcome
{
    /// <summary>
    /// Decided at random for each write and each change of a name: it survives or is lost. A write may also survive in
    /// part.
    /// </summary>
    Torn = 0,

    /// <summary>Everything is lost.</summary>
    Lost,

    /// <summary>Everything survives.</summary>
    Kept,

    /// <summary>All changes of names survive, but unflushed contents are lost.</summary>
    NamesOnly,

    /// <summary>Only the process ended. Everything is still there, but not yet durable.</summary>
    Killed,
}
