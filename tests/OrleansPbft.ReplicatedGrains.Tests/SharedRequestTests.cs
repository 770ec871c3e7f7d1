using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A request ends once its calls have used their share. The rest changes nothing, and can be sent again.</summary>
public sealed class SharedRequestTests
{
    private static readonly byte[] Spin = ExecutedGrains.CallOf<Wild>(nameof(IWild.Spin)).Encode();
    private static readonly byte[] Size = ExecutedGrains.CallOf<Wild>(nameof(IWild.Size)).Encode();
    private static readonly GrainCall Boil = ExecutedGrains.CallOf<Egg>(nameof(IEgg.Boil), 1, 0) with { Id = "once" };

    private readonly ExecutedGrains _grains = new(typeof(Wild), typeof(Egg));
    private readonly ReplicatedGrainService _service = new(
        new([typeof(Wild)], new ServiceCollection().BuildServiceProvider())
    );

    [Fact]
    public void Each_call_of_a_read_that_begins_has_all_its_steps()
    {
        var state = new ReplicatedState(new() { Cluster = new(4) }, default, _service);
        var job = new ReadJob(state.OpenSandbox(), [new(new(1), 1, [Size, Spin, Size], default)]);

        job.Run(monitor: null);

        Assert.True(OperationResults.TryRead(Assert.Single(job.Answers).Results, out var results));
        Assert.Equal(
            [
                "0",
                $"Rejected: The call took more than {GrainPrices.MaxSteps} steps, so it was stopped.",
                "NotExecuted: ",
            ],
            results.Select(static result => $"{result}")
        );
    }

    [Fact]
    public void A_read_is_charged_for_loading_decoding_and_comparing_its_state()
    {
        const int Bytes = 4_000_000;
        const int Expected = (Bytes / GrainPrices.RowBytesPerStep) + (2 * Bytes / GrainPrices.EncodedBytesPerStep);
        _service.Apply(ExecutedGrains.CallOf<Wild>(nameof(IWild.Grow), Bytes).Encode(), default);

        var answer = _service.Query(Size);

        Assert.Equal($"{Bytes}", $"{answer.Result}");
        Assert.InRange(answer.Work, Expected, Expected + 1500);
    }

    [Fact]
    public void A_call_that_is_not_executed_leaves_no_state_id_or_reminder()
    {
        AssertNotExecutedAfterEndlessCall(Boil);
        _grains.Call(Boil);

        Assert.NotNull(_grains.Service.OldestWork);
    }

    [Fact]
    public void Nobody_can_destroy_a_reminder_by_polling_at_the_end_of_a_request()
    {
        _grains.Call(Boil with { Id = null });
        _grains.Now = _grains.Clock.Next.Due;

        AssertNotExecutedAfterEndlessCall(GrainCall.Remind);
        _grains.Poll();

        var rung = _grains.Call(ExecutedGrains.CallOf<Egg>(nameof(IEgg.Rung)));
        Assert.Equal(("1", Instant.Never), ($"{rung}", _grains.Clock.Next.Due));
    }

    /// <summary>Any client may trigger due reminders, so the answer must not reveal their errors.</summary>
    [Fact]
    public void The_failure_of_a_reminder_is_not_in_the_answer_and_the_poll_ends_with_its_last_item()
    {
        _grains.Call(Boil with { Key = "loud" });
        _grains.Now = _grains.Clock.Next.Due;

        Assert.Equal(["true", "NotExecuted: "], _grains.Poll().Select(static result => $"{result}").Distinct());
        Assert.Equal(["false", "NotExecuted: "], _grains.Poll().Select(static result => $"{result}").Distinct());
    }

    private void AssertNotExecutedAfterEndlessCall(GrainCall call)
    {
        var before = (_grains.Service.State.Root, _grains.Clock.Next);
        Assert.Equal(ExecutionStatus.NotExecuted, _grains.Submit(new(2), Spin, call.Encode())[1].Status);
        Assert.Equal(before, (_grains.Service.State.Root, _grains.Clock.Next));
    }
}
