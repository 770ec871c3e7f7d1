namespace OrleansPbft.Core.Tests;

/// <summary>A leader with small limits, which a test steps by hand.</summary>
public abstract class LeaderTestBase
{
    private protected static readonly ProtocolOptions Options = new()
    {
        Cluster = new(4),
        CheckpointInterval = 4,
        LogWindow = 8,
        MaxBatchSize = 3,
        Pipeline = 2,
        MaxBatchDelay = TimeSpan.FromMilliseconds(5),
    };

    private protected Leader Leader { get; set; } = new(new(0), Options);

    /// <summary>The effects of the last step.</summary>
    private protected EffectBuffer Output { get; } = new();

    private protected Instant Now { get; set; } = Make.Noon;

    /// <summary>When the leader last asked to be woken.</summary>
    private protected Instant WokenAt { get; private set; }

    private protected IEnumerable<PrePrepare> Proposals =>
        Output.Effects.ToArray().Where(e => e.Kind == EffectKind.Broadcast).Select(e => (PrePrepare)e.Message);

    private protected void Lead(long executed = 0, long stable = 0) =>
        Step(LeaderInput.Of(new LeaderUpdate(View.Initial, true, new(1), new(executed), new(stable))));

    private protected void Order(Request request) => Step(LeaderInput.Of(request));

    private protected void Step(in LeaderInput input)
    {
        Output.Clear();
        Leader.Step(Now, input, Output);
        foreach (var effect in Output.Effects)
        {
            if (effect.Kind == EffectKind.WakeAt)
                WokenAt = effect.At;
        }
    }
}
