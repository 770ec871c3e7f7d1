using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>The clients of the <see cref="ScriptedService"/>. Each has one call at a time.</summary>
internal sealed class ScriptedCallers(EpochRun run)
{
    private const int Count = 4;

    private long _lastId;

    public OutcomeChecker Checker { get; } = new(run.Checker, run.Report);

    public EpochClient[] Clients { get; } =
    [.. Enumerable.Range(0, Count).Select(index => new EpochClient(run, $"caller {index}") { UsesMacs = true })];

    /// <summary>Has all idle clients call at the same moment, so that their calls share drafts.</summary>
    public void CallAtRandom()
    {
        foreach (var client in Clients.Where(static client => !client.IsBusy))
            Call(client, DrawKind());
    }

    /// <summary>
    /// Checks the promise of ADR 0063 about progress: a call of each kind ends, while another client keeps making calls
    /// on which the replicas differ. The network must be timely, but members may lie.
    /// </summary>
    public void RequireProgress()
    {
        var (caller, disturber) = (Clients[0], Clients[1]);
        run.Every(TimeSpan.FromMilliseconds(100), () =>
        {
            if (!disturber.IsBusy)
                Call(disturber, CallKind.Random);
        });
        foreach (var kind in Enum.GetValues<CallKind>())
        {
            Call(caller, kind);
            run.Checker.Require(run.RunUntil(() => !caller.IsBusy), $"Liveness: a call of kind {kind} does not end.");
        }
    }

    private CallKind DrawKind() =>
        run.Random.Between(0, 99) switch
        {
            < 3 => run.Random.Pick(CallKind.Slow, CallKind.Hangs, CallKind.Flaky),
            < 35 => run.Random.Pick(CallKind.CoinToss, CallKind.Random),
            _ => CallKind.Deterministic,
        };

    private void Call(EpochClient client, CallKind kind)
    {
        var call = new ScriptedCall(++_lastId, kind);
        client.Call(ScriptedService.ServiceName, call.Encode(), result => Checker.Acknowledged(call, result));
    }
}
