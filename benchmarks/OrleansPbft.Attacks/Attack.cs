namespace OrleansPbft.Attacks;

/// <summary>The costliest input of one kind that we know, and how to send it steadily.</summary>
/// <param name="Name">A service and its operation, or "Message" and a kind of message. A variant may follow.</param>
/// <param name="Input">What is sent, for the table.</param>
internal abstract record Attack(string Name, string Input)
{
    /// <summary>The catalog. Attacks for which the sender is disconnected come last, because the penalty outlasts them.</summary>
    public static IEnumerable<Attack> All =>
        [
            .. KeyValueAttacks.All,
            .. GrainAttacks.All,
            .. LedgerAttacks.All,
            .. AdministrationAttacks.All,
            .. PortAttacks.All,
            .. PeerAttacks.All,
        ];

    /// <summary>The shortest time over which the effect of this attack can be judged.</summary>
    public virtual TimeSpan MinWindow => TimeSpan.Zero;

    /// <summary>Creates the state and the messages that the attack needs. This is not measured.</summary>
    public abstract Task<AttackRun> PrepareAsync(AttackedFederation federation);
}

/// <summary>Attacks until <paramref name="stop"/>, and returns when the replicas have nothing left to do for it.</summary>
/// <returns>How many operations or messages had the intended effect at a correct replica.</returns>
internal delegate Task<long> AttackRun(CancellationToken stop);
