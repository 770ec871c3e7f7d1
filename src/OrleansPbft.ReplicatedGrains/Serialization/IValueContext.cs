namespace OrleansPbft.ReplicatedGrains;

/// <summary>What the codecs need of the transaction in which they run.</summary>
internal interface IValueContext
{
    /// <summary>The transaction that has last begun on this thread, even while its metering is paused.</summary>
    [field: ThreadStatic]
    static IValueContext? OfThread { get; set; }

    /// <summary>The transaction whose grains this thread runs; null if it runs anything else.</summary>
    static IValueContext? Current => GrainMeter.IsReplicated ? OfThread : null;

    ValueReader Reader { get; }

    /// <summary>How often grain code has read the clock or the random generator.</summary>
    int EnvironmentReads { get; }
}
