using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// The calls of a request share its steps, and the room for results. A call that finds too little left changes nothing,
/// so its client can send it again.
/// </summary>
public sealed class SharedRequestTests
{
    private const long Second = 1_000_000;

    private static readonly GrainCall Spin = Call(nameof(Wild), nameof(IWild.Spin));
    private static readonly GrainCall Boil = Call(nameof(Egg), nameof(IEgg.Boil), 1, 0) with { Id = "once" };

    private readonly ReminderClock _clock = new();
    private readonly ReplicatedGrainService _service;

    public SharedRequestTests() =>
        _service = new(new([typeof(Wild), typeof(Egg)], new ServiceCollection().BuildServiceProvider()), _clock);

    [Fact]
    public void Only_a_call_that_had_all_its_steps_fails()
    {
        var state = new ReplicatedState(new() { Cluster = new(4) }, default, _service);
        var size = Call(nameof(Wild), nameof(IWild.Size));
        const string Stopped =
            "Rejected: The call took more than 5000000 steps, so it was stopped. 0 of them went into reading and writing states, arguments and results.";

        Assert.Equal(["0", "ResultTooLarge: ", "ResultTooLarge: "], Read(state, out _, size, Spin, size));
        Assert.Equal([Stopped, "ResultTooLarge: "], Read(state, out _, Spin, size));
    }

    [Fact]
    public void A_read_is_charged_for_its_steps()
    {
        Apply(Call(nameof(Wild), nameof(IWild.Grow), 4_000_000), at: 0);
        var size = Call(nameof(Wild), nameof(IWild.Size));

        Assert.Equal(
            ["4000000", "4000000"],
            Read(new(new() { Cluster = new(4) }, default, _service), out var cost, size, size)
        );
        // Each of the two reads loads the rows, deserializes the state, and serializes it again to check that it is
        // unchanged.
        Assert.InRange(cost, 4_252_000, 4_253_000);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_call_without_room_leaves_no_state_id_or_reminder(bool lacksSteps)
    {
        ChangesNothing(Boil, at: 0, lacksSteps);

        Apply(Boil, at: 0);
        Assert.Equal(Second, _clock.Next.Due.Microseconds);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Nobody_can_destroy_a_reminder_by_asking_for_it_without_room(bool lacksSteps)
    {
        Apply(Boil, at: 0);

        ChangesNothing(GrainCall.Remind, at: Second, lacksSteps);

        Apply(GrainCall.Remind, at: Second);
        Assert.Equal(("1", Instant.Never), (Apply(Call(nameof(Egg), nameof(IEgg.Rung)), at: Second), _clock.Next.Due));
    }

    /// <summary>Any client may trigger due reminders, so the answer must not reveal their errors.</summary>
    [Fact]
    public void The_failure_of_a_reminder_is_not_in_the_answer()
    {
        Apply(Boil with { Key = "loud" }, at: 0);

        Assert.Equal("""{"next":2000000}""", Apply(GrainCall.Remind, at: Second));
    }

    private static GrainCall Call(string grain, string method, params int[] args) =>
        new(grain, "a", method, [.. args.Select(static one => JsonSerializer.SerializeToElement(one))]);

    private static string[] Read(ReplicatedState state, out long cost, params GrainCall[] calls)
    {
        Assert.True(
            OperationResults.TryRead(
                state.Query(new(new(1), 1, [.. calls.Select(static call => call.Encode())], default), out cost),
                out var results
            )
        );
        return [.. results.Select(static result => result.ToString())];
    }

    private void ChangesNothing(GrainCall call, long at, bool lacksSteps)
    {
        var before = (_service.State.Root, _clock.Next);
        _service.BeginRequest();
        if (lacksSteps)
            Assert.Throws<OperationRejectedException>(() => Apply(Spin, at));

        Assert.Throws<ResultTooLargeException>(() =>
            Apply(call, at, room: lacksSteps ? 1024 : OperationResults.MinBytes(1))
        );

        Assert.Equal(before, (_service.State.Root, _clock.Next));
        _service.BeginRequest();
    }

    private string Apply(GrainCall call, long at, int room = 128 << 10)
    {
        var results = new OperationResultsBuilder();
        results.Start(1, room);
        results.StartResult();
        var context = new OperationContext(new(1), new(at), new(1), 0, 0);
        try
        {
            _service.Apply(call.Encode(), context, results);
        }
        finally
        {
            // The one instance is both the runner and the replica's own.
            var notes = new System.Buffers.ArrayBufferWriter<byte>();
            _service.TakeNotes(notes);
            _service.OnApplied(context, notes.WrittenMemory, trace: null);
            _service.TakeNotes(new());
            ((IStateMachine)_service).EndBatch();
        }

        return System.Text.Encoding.UTF8.GetString(results.ToArray().AsSpan(OperationResults.MinBytes(1)));
    }
}
