using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Draws scripts that combine the features of grains.</summary>
internal sealed class ScriptGenerator(Prng random)
{
    /// <summary>The accounts that clients call. They are few, so that calls meet. Nested calls reach higher ones.</summary>
    public const int Accounts = 3;

    private const int MaxDepth = 2;
    private const int Reminders = 3;

    private static readonly StepKind[] Kinds =
    [
        .. Enum.GetValues<StepKind>(),
        StepKind.NestedCall,
        StepKind.OneWayCall,
        StepKind.OneWayCall,
        StepKind.Publish,
        StepKind.Subscribe,
        StepKind.Subscribe,
        StepKind.PaintAsset,
        StepKind.PaintAsset,
    ];

    /// <summary>Makes a deterministic script that schedules work of each kind. Each item adds to an asset's history.</summary>
    public static Script WithAllScheduledWork()
    {
        var paint = new Script([new(StepKind.PaintAsset, 0)]);
        return new([
            new(StepKind.OneWayCall, 1, paint with { Amount = 1 }),
            new(StepKind.Publish, 1, paint),
            new(StepKind.SetReminder, 0, paint with { Ticks = 1 }) { Time = TimeSpan.Zero },
            new(StepKind.AskAllMembers, 0, paint) { Time = TimeSpan.FromSeconds(5) },
        ]);
    }

    public static Script PaintingAllAssets() =>
        new([.. Enumerable.Range(0, Asset.Count).Select(static asset => new ScriptStep(StepKind.PaintAsset, asset))]);

    public int DrawAccount() => random.Between(0, Accounts - 1);

    /// <summary>Draws one of a few assets, which are in the first and the last slice of a fill.</summary>
    public int DrawAsset() => random.Pick(0, 1, Asset.Count - 2, Asset.Count - 1);

    public Script DrawCall() => Draw(depth: 0, DrawFinalFailure());

    private Script Draw(int depth, Ending failure)
    {
        var steps = depth == 0 ? random.Between(1, 4) : random.Between(0, 2 * (MaxDepth - depth));
        return new([.. Enumerable.Range(0, steps).Select(_ => DrawStep(depth + 1))])
        {
            // Each dispute about scheduled work takes several slots, so there are fewer of them.
            Kind = depth == 0 || random.Chance(200) ? DrawKind() : CallKind.Deterministic,
            Ending = random.Chance(150) ? failure : Ending.Returns,
        };
    }

    private Ending DrawFinalFailure() => random.Chance(200) ? Ending.Loops : Ending.Throws;

    private CallKind DrawKind() =>
        random.Between(0, 99) switch
        {
            < 3 => random.Pick(CallKind.Slow, CallKind.Hangs, CallKind.Flaky),
            < 20 => random.Pick(CallKind.CoinToss, CallKind.Random),
            _ => CallKind.Deterministic,
        };

    private ScriptStep DrawStep(int depth)
    {
        var kind = random.Pick(Kinds);
        switch (kind)
        {
            case StepKind.NestedCall:
                return new(kind, random.Between(1, 2), Draw(depth, Ending.Throws) with { Amount = DrawAmount() });
            case StepKind.OneWayCall:
                // A one-way call that fails is not repeated, so its money would be lost.
                var call = Draw(depth, DrawFinalFailure());
                return new(
                    kind,
                    DrawAccount(),
                    call with
                    {
                        Amount = call.Ending == Ending.Returns ? DrawAmount() : 0,
                    }
                );
            case StepKind.Publish:
                return new(kind, DrawAccount(), Draw(depth, Ending.Throws));
            case StepKind.SetReminder:
                var tick = Draw(depth, Ending.ThrowsAtFirst) with { Ticks = random.Between(1, 2) };
                return new(kind, random.Between(1, Reminders), tick) { Time = DrawTime(0, 100, 800) };
            case StepKind.CancelReminder:
                return new(kind, random.Between(1, Reminders));
            case StepKind.AskMember or StepKind.AskAllMembers:
                return new(kind, random.Between(0, 1000), Draw(depth, Ending.ThrowsAtFirst))
                {
                    Time = kind == StepKind.AskMember && random.Chance(500) ? null : DrawTime(100, 1000, 5000),
                    Handling = random.Pick(Enum.GetValues<Handling>()),
                };
            case StepKind.Enqueue:
                return new(kind, random.Pick(1, 2, 3, 40)); // the entries of a long queue are purged after it is cleared
            case StepKind.PaintAsset or StepKind.DeleteAsset or StepKind.EraseAssetHistory:
                return new(kind, DrawAsset());
            case StepKind.FindAssets:
                return new(kind, random.Between(0, Look.Colours.Length - 1));
            default:
                return new(kind, DrawAccount());
        }
    }

    private int DrawAmount() => random.Between(1, 1000);

    private TimeSpan DrawTime(params ReadOnlySpan<int> milliseconds) =>
        TimeSpan.FromMilliseconds(random.Pick(milliseconds));
}
