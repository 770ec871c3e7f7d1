namespace OrleansPbft.Attacks;

/// <summary>A replica that follows the protocol, and also sends further messages to all its peers.</summary>
/// <param name="Prepare">Runs in the faulty silo, and returns what that silo does every millisecond.</param>
internal sealed record PeerAttack(string Name, string Input, Func<FaultyPeer, Action> Prepare) : Attack(Name, Input)
{
    /// <summary>A correct peer has fewer envelopes than this waiting in an inbox.</summary>
    private const int SmallBacklog = 8;

    /// <summary>What <see cref="ProbedSilo.Count"/> counts as executed. By default the kind of message in the name.</summary>
    public string Evidence { get; init; } = Name.Split('/')[1];

    /// <summary>True to include the attacker's own term, in which its proposals wait behind its flood.</summary>
    public bool IsAlsoPrimary { get; init; }

    public override TimeSpan MinWindow => TimeSpan.FromSeconds(IsAlsoPrimary ? 17 : 0); // about four terms

    public override async Task<AttackRun> PrepareAsync(AttackedFederation federation)
    {
        await federation.RotateToFirstAsync();
        return stop => RunAsync(federation, stop);
    }

    private async Task<long> RunAsync(AttackedFederation federation, CancellationToken stop)
    {
        var executed = await federation.CountAsync(Evidence, async () =>
        {
            await federation.FaultySilo.AskAsync<bool>(nameof(ProbedSilo.SetAttack), Name);
            await Task.Delay(Timeout.Infinite, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await federation.FaultySilo.AskAsync<bool>(nameof(ProbedSilo.SetAttack));
        });
        await Task.WhenAll(
            federation.CorrectSilos.Select(static async silo =>
            {
                var quietPolls = 0;
                await silo.WaitUntilAsync<int>(
                    dropped => (quietPolls = dropped < SmallBacklog ? quietPolls + 1 : 0) == 5,
                    nameof(ProbedSilo.DropBacklog)
                );
            })
        );
        await federation.WaitUntilReadyAsync();
        return executed;
    }
}
