using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What a call has seen of a grain is still there at the next call, or the call is refused.</summary>
public sealed class DefaultTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Ticket), typeof(Badge));

    private ITicket Ticket => _grains.GetGrain<ITicket>("a");

    [Theory]
    [InlineData(nameof(ITicket.Open))]
    [InlineData(nameof(ITicket.Peek))]
    [InlineData(nameof(ITicket.PeekAtBadge))]
    public void A_random_default_is_kept_once_a_call_has_seen_it(string method) =>
        Assert.Equal(Call(method).ToString(), Call(method).ToString());

    [Fact]
    public async Task A_default_that_is_always_the_same_is_not_stored()
    {
        await Ticket.ReadPlain();

        Assert.False(await Ticket.IsStored());
    }

    [Fact]
    public void A_member_that_a_new_version_adds_keeps_its_random_default()
    {
        var classes = new GrainClasses([typeof(Ticket)], new ServiceCollection().BuildServiceProvider());
        var service = new ReplicatedGrainService(classes) { Options = new() { Cluster = new(4) } };
        service.Values.PutBytes(
            "Ticket/a",
            Services.StoredForm.FromJson(Encoding.UTF8.GetBytes("""{"state":{"seats":2}}"""))
        );
        var state = new ReplicatedState(new() { Cluster = new(4) }, default, service);
        var peek = new GrainCall("Ticket", "a", nameof(ITicket.Peek), []).Encode();

        Assert.Equal(Order(1), Order(2));

        string Order(int n)
        {
            var results = state.RunAlone(
                peek,
                new(new(1), new(n), new(n), 0, (ulong)n, FormatVersions.Newest),
                isRead: false
            );
            var result = new TestOutcome(results).Read();
            Assert.Equal(ExecutionStatus.Done, result.Status);
            return Encoding.UTF8.GetString(result.Data.Span);
        }
    }

    [Fact]
    public void An_object_that_is_compared_by_reference_cannot_be_in_two_places() =>
        Assert.Contains("make it a record", Refusal(nameof(ITicket.Share)), StringComparison.Ordinal);

    [Fact]
    public void A_state_that_no_call_could_load_is_not_stored() =>
        Assert.Contains(
            "bytes of memory when it is read",
            Refusal(nameof(ITicket.GrowTooLarge)),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task Deactivating_runs_the_activation_again_but_never_deletes_a_field()
    {
        Assert.Equal((1, 1), (await Ticket.Activations(), await Ticket.Activations()));
        await Ticket.Deactivate();
        Assert.Equal(2, await Ticket.Activations());

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(_grains.GetGrain<IBadge>("a").Deactivate);
        Assert.Contains("would delete its stored fields", refusal.Message, StringComparison.Ordinal);
    }

    private System.Text.Json.JsonElement Call(string method) =>
        _grains.Run(new(nameof(Ticket), "a", method, []), isReadOnly: false);

    private string Refusal(string method) => Assert.Throws<PbftOperationException>(() => Call(method)).Message;
}

public interface ITicket : IReplicatedGrain, IGrainWithStringKey
{
    Task<Guid> Open();

    [ReadOnly]
    Task<Guid> Peek();

    [ReadOnly]
    Task<Guid> PeekAtBadge();

    Task<int> ReadPlain();

    [ReadOnly]
    Task<bool> IsStored();

    Task<int> Activations();

    Task Deactivate();

    Task Share();

    Task GrowTooLarge();
}

public interface IBadge : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<Guid> Id();

    Task Deactivate();
}

public sealed class Gate;

public sealed class TicketState
{
    public Guid Id { get; init; } = Guid.NewGuid();

    public int Seats { get; set; }

    public List<Gate> Gates { get; set; } = [];

    public List<(long, long, long, long, long, long, long)?> Rows { get; set; } = [];
}

public sealed class Count
{
    public int Value { get; set; }
}

public sealed class Ticket(
    [PersistentState("plain")] IPersistentState<Count> plain,
    [PersistentState("activations")] IPersistentState<Count> activations
) : ReplicatedGrain<TicketState>, ITicket
{
    public override Task OnActivateAsync(CancellationToken cancellationToken) =>
        Task.FromResult(activations.State.Value++);

    public Task<Guid> Open() => Task.FromResult(State.Id);

    public Task<Guid> Peek() => Task.FromResult(State.Id);

    public Task<Guid> PeekAtBadge() => GrainFactory.GetGrain<IBadge>("a").Id();

    public Task<int> ReadPlain() => Task.FromResult(plain.State.Value);

    public Task<bool> IsStored() => Task.FromResult(plain.RecordExists);

    public Task<int> Activations() => Task.FromResult(activations.State.Value);

    public Task Deactivate()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public Task Share() => Task.FromResult(State.Gates = [.. Enumerable.Repeat(new Gate(), 2)]);

    public Task GrowTooLarge()
    {
        while (State.Rows.Count < 200_000)
            State.Rows.Add(null);
        return Task.CompletedTask;
    }
}

public sealed class Badge : ReplicatedGrain, IBadge
{
    [Id(0)]
    private readonly Guid _id = Guid.NewGuid();

    public Task<Guid> Id() => Task.FromResult(_id);

    public Task Deactivate() => Task.FromResult(Helper.Deactivate(this));

    /// <summary>
    /// A helper outside the grain, so that the build-time check cannot tell which grain is passed to it.
    /// </summary>
    private static class Helper
    {
        public static int Deactivate(IGrainBase grain)
        {
            grain.DeactivateOnIdle();
            return 0;
        }
    }
}
