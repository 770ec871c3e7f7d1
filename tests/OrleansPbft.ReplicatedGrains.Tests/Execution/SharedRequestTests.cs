using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A request ends once its calls have used their share. The rest changes nothing, and can be sent again.</summary>
public sealed class SharedRequestTests
{
    private static readonly byte[] Spin = ExecutedGrains.CallOf<UnboundedGrain>(nameof(IUnboundedGrain.Spin)).Encode();
    private static readonly byte[] Size = ExecutedGrains.CallOf<UnboundedGrain>(nameof(IUnboundedGrain.Size)).Encode();
    private static readonly GrainCall Schedule = ExecutedGrains.CallOf<ReminderGrain>(
        nameof(IReminderGrain.Schedule),
        1,
        0
    ) with
    {
        Id = "once",
    };

    private readonly ExecutedGrains _grains = new(typeof(UnboundedGrain), typeof(ReminderGrain));
    private readonly ReplicatedGrainService _service = new(
        new([typeof(UnboundedGrain)], new ServiceCollection().BuildServiceProvider())
    )
    {
        Options = new() { Cluster = new(4) },
    };

    [Fact]
    public void Each_executed_call_of_a_read_has_the_full_step_limit()
    {
        var state = new ReplicatedState(new() { Cluster = new(4) }, default, _service);
        var job = new ReadJob(state.Trials.OpenSandbox(), [new(new(1), 1, [Size, Spin, Size], default)]);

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
    public void A_read_is_charged_for_loading_and_decoding_a_large_state()
    {
        const int Bytes = 4_000_000;
        const int Expected = (Bytes / GrainPrices.RowBytesPerStep) + (Bytes / GrainPrices.EncodedBytesPerStep);
        const int MaxFixedSteps = 1500; // the operation, the activation and the method
        _service.Apply(ExecutedGrains.CallOf<UnboundedGrain>(nameof(IUnboundedGrain.Grow), Bytes).Encode(), default);

        var answer = _service.Query(Size);

        Assert.Equal($"{Bytes}", $"{answer.Result}");
        Assert.InRange(answer.Work, Expected, Expected + MaxFixedSteps);
    }

    [Fact]
    public void A_call_that_is_not_executed_leaves_no_state_id_or_reminder()
    {
        AssertNotExecutedAfterEndlessCall(Schedule);
        _grains.Call(Schedule);

        Assert.NotNull(_grains.Service.OldestWork);
    }

    [Fact]
    public void A_poll_at_the_end_of_an_exhausted_request_does_not_lose_a_reminder()
    {
        _grains.Call(Schedule with { Id = null });
        _grains.Now = _grains.Clock.Next.Due;

        AssertNotExecutedAfterEndlessCall(GrainCall.Remind);
        _grains.Poll();

        var ticks = _grains.Call(ExecutedGrains.CallOf<ReminderGrain>(nameof(IReminderGrain.Ticks)));
        Assert.Equal(("1", Instant.Never), ($"{ticks}", _grains.Clock.Next.Due));
    }

    /// <summary>Any client may trigger due reminders, so the answer must not reveal their errors.</summary>
    [Fact]
    public void The_failure_of_a_reminder_is_not_in_the_answer_and_the_poll_ends_with_its_last_item()
    {
        _grains.Call(Schedule with { Key = "loud" });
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
