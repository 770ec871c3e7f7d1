using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class CallIdTests
{
    /// <summary>How long an id is kept: the option's two minutes, a session's ten, and two for the clocks.</summary>
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(2 + 10 + 2);
    private static readonly ClientId Client = new(2);

    private readonly ExecutedGrains _grains = new(
        replicas: 3,
        new()
        {
            Cluster = new(4),
            LedgerMiB = 16,
            CallIdRetentionSeconds = 120,
            MaxResultBytes = 256 << 10,
        },
        new ServiceCollection(),
        typeof(TicketDispenser)
    );

    public interface ITicketDispenser : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Draw(int width);

        Task Jam(int messageChars, int fieldChars);

        Task Cancel();
    }

    private int StoredIds => _grains.Service.Values.Keys(IdempotencyStore.Prefix).Count();

    [Fact]
    public void An_expired_id_can_be_reused_and_cleanup_keeps_its_new_result()
    {
        Assert.Equal("1", Draw("a"));
        _grains.Wait(Retention - TimeSpan.FromMicroseconds(1));
        Assert.Equal("1", Draw("a"));
        Assert.Equal("2", Draw("a"));
        Assert.Equal("2", Draw("a"));
    }

    [Fact]
    public void A_change_of_the_retention_applies_to_later_calls()
    {
        Draw("old");
        _grains.State.Options.CallIdRetentionSeconds = 60;
        Draw("new");
        _grains.Wait(Retention - TimeSpan.FromSeconds(30));

        Assert.Equal("1", Draw("old"));
        Assert.Equal(1, StoredIds);
    }

    [Fact]
    public void Deleting_keeps_up_with_large_batches_and_an_idle_cluster_deletes_the_rest_in_pieces()
    {
        for (var batch = 0; batch < 3; batch++)
        {
            _grains.Submit(Client, Enumerable.Range(0, 100).Select(i => CallOf($"{batch}/{i}", width: 1000).Encode()));
            Assert.Equal(100, StoredIds);
            _grains.Wait(2 * Retention);
            _grains.RestartFirst();
        }

        Assert.Equal(4, _grains.RunScheduled());
        Assert.Equal((0, 0), (StoredIds, _grains.Service.CallIds.Bytes));
        Assert.Empty(_grains.Service.Values.Keys(IdempotencyStore.Rooms));
        Assert.Empty(_grains.Service.Values.Keys(CallIdSweeper.Prefix));
    }

    [Fact]
    public void A_result_of_several_rows_is_repeated_counted_and_deleted()
    {
        const int ResultBytes = 200_000;
        const int MaxOverheadBytes = 1000; // the keys of the rows, and the digest of the call
        Assert.Equal(Draw("a", ResultBytes), Draw("a", ResultBytes));
        Assert.InRange(_grains.Service.CallIds.Bytes, ResultBytes, ResultBytes + MaxOverheadBytes);
        _grains.Wait(2 * Retention);
        _grains.RunScheduled();

        Assert.InRange(_grains.Service.State.Size, 0, ResultBytes / 40); // no row of the result is left
    }

    [Fact]
    public void The_forecast_is_right_within_a_minute_of_a_start()
    {
        var usage = new CallIdUsage();

        for (var second = 0; second < 60; second++, _grains.Wait(TimeSpan.FromSeconds(1)))
            usage = usage.With(bytes: 100, _grains.Now, _grains.Now.Plus(TimeSpan.FromHours(1)));

        Assert.InRange(usage.ForecastAt(_grains.Now) / (100 * 3600), 0.99, 1.01);
    }

    [Fact]
    public void The_forecast_is_the_size_at_which_ids_level_off()
    {
        for (var call = 0; call < 120; call++)
        {
            _grains.Wait(TimeSpan.FromSeconds(30));
            Draw($"{call}");
        }

        var usage = _grains.Service.CallIds;
        Assert.InRange(usage.ForecastAt(_grains.Now) / usage.Bytes, 0.95, 1.05);
        Assert.InRange(usage.ForecastAt(_grains.Now.Plus(TimeSpan.FromHours(1))) / usage.Bytes, 0, 0.01);
    }

    [Fact]
    public void Only_an_unnamed_and_unlisted_client_has_a_limit_for_ids_and_the_operator_is_warned()
    {
        var grains = new ExecutedGrains(typeof(TicketDispenser));
        var state = grains.Service.Values;
        state.Put($"{IdempotencyStore.Rooms}{Client}", IdempotencyStore.MaxBytesOfStranger - 1);
        grains.State.ComputeDigest(); // commits that row

        grains.Call(CallOf("a"), Client);
        Assert.Equal(Client, grains.Service.CallIds.ClientNearLimit);
        Assert.Contains("give the client a name", $"{grains.Submit(Client, CallOf("b").Encode())[0]}");
        Assert.Null(new IdempotencyStore(state, grains.Now).RequireRoom(Client, isListed: true));

        grains.Call(GrainCall.SetRoles($"{Client}", "shop", []));
        grains.Call(CallOf("b"), Client);
        Assert.Null(grains.Service.CallIds.ClientNearLimit);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void The_large_results_of_a_user_are_bounded_and_each_call_still_runs_once()
    {
        const int MiB = 1 << 20;
        const int MaxBytesOfUser = 16 * MiB;
        var grains = new ExecutedGrains(typeof(TicketDispenser));
        grains.Call(GrainCall.SetRoles($"{Client}", "web", []));
        grains.Call(GrainCall.AllowUsers($"{Client}", new("bank", [])));
        DrawAs("eve", "small", width: 0);
        Assert.Single(grains.Service.Values.Keys(IdempotencyStore.Rooms)); // the total

        for (var call = 0; call < 200; call++)
            DrawAs("eve", $"{call}");

        Assert.InRange(grains.Service.CallIds.Bytes, MaxBytesOfUser - MiB, MaxBytesOfUser + MiB);
        Assert.Equal("2", DrawAs("eve", "0"));
        Assert.Contains("has executed", Assert.Throws<PbftResultDroppedException>(() => RepeatLast(100_000)).Message);
        Assert.Throws<PbftCallIdConflictException>(() => RepeatLast(width: 1));
        Assert.Equal(("202", "202"), (DrawAs("eve", "a", width: 0), DrawAs("eve", "a", width: 0)));
        Assert.Equal(("203", "203"), (DrawAs("ada", "a"), DrawAs("ada", "a")));

        static GrainCall CallAs(string user, string id, int width) =>
            CallOf(id, width) with
            {
                User = new($"{user}@bank", []),
            };

        void RepeatLast(int width) =>
            GrainClient.ValueOf(grains.Submit(Client, CallAs("eve", "199", width).Encode())[0]);

        string DrawAs(string user, string id, int width = 100_000) =>
            ServiceJson.Decode<string>(grains.Call(CallAs(user, id, width), Client).Data.Span).Trim();
    }

    [Theory]
    [InlineData(10, 10, true)]
    [InlineData(4000, 1000, true)]
    [InlineData(4000, 50_000, false)]
    public void A_stored_failure_is_small_and_equal_to_the_first_answer(int messageChars, int fieldChars, bool hasType)
    {
        var first = _grains.Submit(Client, JamOf("a", messageChars, fieldChars).Encode())[0];
        var again = _grains.Submit(Client, JamOf("a", messageChars, fieldChars).Encode())[0];

        Assert.Equal((ExecutionStatus.Rejected, ExecutionStatus.Rejected), (first.Status, again.Status));
        Assert.Equal(first.Data.ToArray(), again.Data.ToArray());
        Assert.InRange(first.Data.Length, 1, 2048);
        var failure = Assert.Throws<PbftOperationException>(() => GrainClient.ValueOf(again));
        Assert.Matches("^é{10,}$", failure.Message);
        Assert.Equal(hasType, failure.Details is not null);
    }

    [Fact]
    public void A_stored_failure_gives_no_rights_in_the_ledger()
    {
        Draw("a");
        Assert.True(_grains.Service.WasLastPrivileged);

        _grains.Submit(Client, JamOf("b").Encode());

        Assert.Equal((2, false), (StoredIds, _grains.Service.WasLastPrivileged));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void The_failures_of_each_user_and_each_named_key_have_a_room_that_expiry_frees()
    {
        const int BytesOfFailure = 2048 + 1000;
        const int RoomOfKey = 1 << 20;
        _grains.State.Options.MaxStateMiB = 16;
        _grains.Call(GrainCall.SetRoles($"{Client}", "web", []));
        _grains.Call(GrainCall.AllowUsers($"{Client}", new("bank", [])));

        var ofUser = CountSettled("eve", calls: 40);
        Assert.Equal(RoomOfKey / 16 / BytesOfFailure, ofUser, tolerance: 2f);
        Assert.Equal(ofUser, CountSettled("ada", calls: 40));
        Assert.Equal(RoomOfKey / BytesOfFailure, (2 * ofUser) + CountSettled(user: null, calls: 400), tolerance: 2f);
        Assert.Equal(0, CountSettled("bob", calls: 1));
        Assert.Equal("1", Draw("success"));

        _grains.Wait(2 * Retention);
        _grains.RunScheduled();
        Assert.Empty(_grains.Service.Values.Keys(IdempotencyStore.Rooms));
        Assert.Equal(1, CountSettled("eve", calls: 1));

        int CountSettled(string? user, int calls)
        {
            var statuses = Enumerable
                .Range(0, calls)
                .Select(id =>
                    (JamOf($"{id}", 4000) with { User = user is null ? null : new($"{user}@bank", []) }).Encode()
                )
                .Chunk(20)
                .SelectMany(chunk => _grains.Submit(Client, chunk))
                .Select(static result => result.Status)
                .ToList();
            Assert.Empty(statuses.Except([ExecutionStatus.Rejected, ExecutionStatus.Failed]));
            return statuses.Count(static status => status == ExecutionStatus.Rejected);
        }
    }

    [Fact]
    public void A_user_without_a_grant_neither_settles_an_id_nor_is_told_that_it_has_not_run()
    {
        var call = CallOf("a") with { User = new("ada@bank", []) };
        _grains.Call(GrainCall.SetRoles($"{Client}", "web", []));

        Assert.Equal(ExecutionStatus.Failed, _grains.Submit(Client, call.Encode())[0].Status);
        _grains.Call(GrainCall.AllowUsers($"{Client}", new("bank", [])));
        _grains.Call(call, Client);
        _grains.Call(GrainCall.AllowUsers($"{Client}", users: null));
        Assert.Equal(ExecutionStatus.Failed, _grains.Submit(Client, call.Encode())[0].Status);
    }

    [Fact]
    public async Task A_grain_that_cancels_itself_does_not_pass_for_a_cancelled_call()
    {
        var dispenser = new ReplicatedGrainTester(typeof(TicketDispenser)).GetGrain<ITicketDispenser>("a");

        Assert.False(
            (await Assert.ThrowsAsync<PbftOperationException>(dispenser.WithCallId("a").Cancel)).MayHaveExecuted
        );
    }

    [Fact]
    public async Task A_key_cannot_run_one_id_both_signed_and_directly()
    {
        var tester = new ReplicatedGrainTester(typeof(TicketDispenser));
        var user = tester.EnrollSigningUser("ada@bank");
        tester.Client = user.Id;

        foreach (
            var (id, first, second) in new (string, IPbftClient, IPbftClient)[]
            {
                ("1", user, tester),
                ("2", tester, user),
            }
        )
        {
            Assert.Equal(id, await DrawAsync(first, id));
            await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => DrawAsync(second, id));
            Assert.Equal(id, await DrawAsync(first, id));
        }

        static Task<string> DrawAsync(IPbftClient client, string id) =>
            client.GetGrain<ITicketDispenser>("a").WithCallId(id).Draw(0);
    }

    private static GrainCall JamOf(string id, int messageChars = 10, int fieldChars = 0) =>
        ExecutedGrains.CallOf<TicketDispenser>(nameof(ITicketDispenser.Jam), messageChars, fieldChars) with
        {
            Id = id,
        };

    private static GrainCall CallOf(string id, int width = 0) =>
        ExecutedGrains.CallOf<TicketDispenser>(nameof(ITicketDispenser.Draw), width) with
        {
            Id = id,
        };

    private string Draw(string id, int width = 0) =>
        ServiceJson.Decode<string>(_grains.Call(CallOf(id, width), Client).Data.Span);

    public sealed class TicketDispenser : ReplicatedGrain, ITicketDispenser
    {
        private int _last;

        public Task<string> Draw(int width) => Task.FromResult($"{++_last}".PadLeft(width));

        public Task Cancel() => throw new OperationCanceledException();

        public Task Jam(int messageChars, int fieldChars) =>
            throw new JammedException(new('é', messageChars)) { Ticket = new('t', fieldChars) };
    }

    public sealed class JammedException(string message) : Exception(message)
    {
        public string Ticket { get; init; } = "";
    }
}
