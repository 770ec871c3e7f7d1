namespace OrleansPbft.Node;

/// <summary>The clock and the threads that a process gives to the loop of a replica.</summary>
internal abstract record LoopResources
{
    public required HostClock Clock { get; init; }

    /// <summary>Called by any thread when the loop has new work. It must not wait.</summary>
    public required Action Wake { get; init; }

    /// <summary>Runs a <see cref="Core.Job"/>: on another thread in a silo, and later in a simulation. By default, at once.</summary>
    public Action<Action> RunInBackground { get; init; } = static job => job();

    /// <summary>Runs the job that computes a checkpoint, which never throws. Null for <see cref="RunInBackground"/>.</summary>
    public Action<Action>? RunAtLowPriority { get; init; }

    /// <summary>Runs the code of grains; null to run that code like other jobs, with no time limit.</summary>
    public IServiceThread? ServiceThread { get; init; }

    /// <summary>
    /// The limit on the envelopes that one iteration of the loop handles, and on the batches that it executes. The
    /// journal is flushed only once for each iteration.
    /// </summary>
    public int EnvelopesPerIteration { get; init; } = 256;

    /// <summary>True if <see cref="LoopContext.Verifier"/> may be called on several threads at once.</summary>
    public bool VerifiesInParallel { get; init; }
}

/// <summary>The clock, disk and network of a replica's loop. Only here do a silo and a simulation differ.</summary>
internal sealed record LoopContext : LoopResources
{
    public required ReplicaId Replica { get; init; }

    public required ProtocolOptions Options { get; init; }

    /// <summary>Makes votes and proposals durable before they are sent.</summary>
    public required IReplicaJournal Journal { get; init; }

    /// <summary>Verifies the signatures and MACs of the envelopes that arrive.</summary>
    public required IEnvelopeVerifier Verifier { get; init; }

    public required IOutgoingEnvelopes Outgoing { get; init; }

    public required ILoopObserver Observer { get; init; }

    /// <summary>
    /// The replica's session keys. The loop announces the public key to its peers when it starts. Null to sign all
    /// messages instead.
    /// </summary>
    public SessionKeys? Sessions { get; init; }

    /// <summary>Can make the replica faulty; null if fault injection is disabled.</summary>
    public FaultSwitch? Faults { get; init; }
}
