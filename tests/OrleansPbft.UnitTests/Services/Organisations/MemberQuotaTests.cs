using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Grains;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>One organisation cannot use up the room of the others. Member d attacks, and member a is honest.</summary>
public sealed class MemberQuotaTests
{
    private const string Ada = "ada@north";
    private const string Eve = "eve@rival";
    private const int Piece = 20_000;

    /// <summary>The rows that stay of a grain that was used: its record, its schema, and the headers of its features.</summary>
    private const int Overhead = 2000;

    private readonly FederationUnderTest _cluster = new(quotaMiB: 2);
    private int _grains;

    public MemberQuotaTests()
    {
        _cluster.Enroll(Ada);
        _cluster.Enroll(Eve);
    }

    private MemberQuota Quota => _cluster.State.Quota!;

    [Theory]
    [InlineData("named key")]
    [InlineData("listed key")]
    [InlineData("new keys")]
    [InlineData("store")]
    [InlineData("call ids")]
    [InlineData("reminders of removed keys")]
    public void A_member_stops_at_its_share_and_each_other_member_can_still_use_all_of_its_own(string way)
    {
        _cluster.Allow("d/client", "spare");
        var honest = GrowthOf("a");
        for (var i = 0; i < 60; i++)
            Attack(way, $"key{i}@rival");

        Assert.InRange(GrowthOf("d"), Quota.Limit, Quota.Limit + (2 * Piece));
        Assert.Equal(honest, GrowthOf("a"));
        Assert.Contains("The member d has used its share", $"{_cluster.Submit(Eve, Grow())}", StringComparison.Ordinal);
        foreach (var member in (string[])["a", "b", "c"])
        {
            Fill($"{member}/client");
            Assert.InRange(GrowthOf(member), Quota.Limit - (3 * Piece), Quota.Limit + (2 * Piece));
        }
    }

    [Fact]
    public void A_key_counts_for_the_member_that_names_it_and_not_for_one_that_only_lists_it()
    {
        _cluster.Call("rival", GrainCall.SetRoles(ConsentOf("mallory@rival", "mallory@rival"), "mallory@rival", []));
        _cluster.Allow("a/client", "mallory@rival");

        Assert.Equal((0, Piece), Measure(() => _cluster.Call("mallory@rival", Grow())), IsNear);
    }

    [Fact]
    public void A_member_at_its_limit_frees_room_by_deleting_a_value_or_clearing_a_collection()
    {
        _cluster.Call(Eve, ShelfCall("value", nameof(IShelf.Resize), 2 * Piece));
        _cluster.Call(Eve, ShelfCall("stack", nameof(IShelf.Stack), 500));
        Fill(Eve);

        Assert.Equal(
            (0, -2 * Piece),
            Measure(() => _cluster.Call(Eve, ShelfCall("value", nameof(IShelf.Resize), 0))),
            IsNear
        );
        _cluster.Call(Eve, ShelfCall("stack", nameof(IShelf.ClearStack)));
        var (poller, deleter) = Measure(Poll);
        Assert.Equal(0, poller);
        Assert.InRange(-deleter, 500 * 100, 500 * 200);
        _cluster.Call(Eve, Grow());
    }

    [Fact]
    public void The_ids_of_tiny_deletions_stop_at_a_reserve_that_each_member_has_and_that_returns_when_they_expire()
    {
        foreach (var key in (string[])[Ada, Eve])
            _cluster.Call(key, ShelfCall(key, nameof(IShelf.Resize), Piece));
        Fill(Eve);
        Fill(Ada);

        var accepted = Enumerable.Range(1, 300).TakeWhile(bytes => TryFree(Eve, bytes)).Count();

        Assert.InRange(accepted, 100, 150);
        Assert.True(TryFree(Ada, 1));
        Assert.True(TryFree(Eve, 1000)); // this deletion pays for its id
        Assert.False(TryFree(Eve, 1001));
        _cluster.Wait(TimeSpan.FromDays(2));
        Poll();
        Fill(Eve);
        Assert.True(TryFree(Eve, 1001));

        bool TryFree(string key, int bytes) =>
            _cluster.Submit(key, ShelfCall(key, nameof(IShelf.Resize), Piece - bytes) with { Id = $"{bytes}" }).Status
            == ExecutionStatus.Done;
    }

    [Fact]
    public void Deleting_the_data_of_others_saves_up_no_room_and_takes_none_of_theirs()
    {
        for (var round = 0; round < 60; round++)
        {
            _cluster.Call(Ada, ShelfCall("shared", nameof(IShelf.Resize), Piece));
            _cluster.Call(Eve, ShelfCall("shared", nameof(IShelf.Resize), 0));
        }

        var size = _cluster.State.Size;
        Assert.InRange(GrowthOf("a"), 0, size); // it has written more than its share, but that is gone
        Fill(Eve);
        Assert.InRange(_cluster.State.Size - size, 0, Quota.Limit + (2 * Piece));
    }

    [Fact]
    public void An_expired_id_or_entry_is_credited_to_the_member_that_has_paid_for_it()
    {
        _cluster.Call(Eve, Grow()); // so that a wrong credit would show
        _cluster.Call(Ada, Grow());
        var (honest, hostile) = (GrowthOf("a"), GrowthOf("d"));
        for (var i = 0; i < 40; i++)
            _cluster.Call(Ada, DiaryCall((char)('a' + (i % 2)), 200) with { Id = $"{i}" });
        _cluster.Call(Eve, DiaryCall('z', 200)); // the newest entry of that history is the attacker's
        Assert.InRange(GrowthOf("a") - honest, 40 * 400, long.MaxValue);

        _cluster.Wait(TimeSpan.FromDays(2));
        _cluster.Call("d/client", GrainCall.Remind);

        Assert.Equal((0, 0), (GrowthOf("a") - honest, GrowthOf("d") - hostile), IsNear);
    }

    [Fact]
    public void Accepted_work_runs_at_the_limit_and_counts_for_its_sender_but_a_reminder_waits()
    {
        _cluster.Call(Eve, ShelfCall("sender", nameof(IShelf.ResizeOther), "receiver", Piece));
        _cluster.Call(Eve, ShelfCall("alarm", nameof(IShelf.ResizeLater), 3 * Piece));
        _cluster.Call(Eve, ShelfCall("ballast", nameof(IShelf.Resize), 5 * Piece));
        Fill(Eve);

        Assert.Equal((0, Piece), Measure(Poll), IsNear);
        _cluster.Call(Eve, ShelfCall("ballast", nameof(IShelf.Resize), 0));
        _cluster.Wait(TimeSpan.FromHours(1));
        Assert.Equal((0, 3 * Piece), Measure(Poll), IsNear);
    }

    [Fact]
    public void A_member_pays_nothing_for_answering_the_requests_of_another()
    {
        var request = JsonSerializer.Deserialize<Guid>(
            _cluster.Call(Eve, ShelfCall("asker", nameof(IShelf.Ask), "a")).Span
        );
        var honest = GrowthOf("a");

        _cluster.Call("a/client", AnswerOf(request, "a", "a/voting"));

        Assert.Equal(honest, GrowthOf("a"));
    }

    [Fact]
    public void What_no_member_has_added_shrinks_all_shares_alike_and_the_option_replaces_them()
    {
        var limit = Quota.Limit;
        _cluster.Grains.Values.PutBytes("Shelf/imported", new byte[100_000]);
        _cluster.State.ComputeDigest(); // commits that row

        Assert.Equal(100_000f / Quota.Members.Count(), limit - Quota.Limit, tolerance: 100f);
        _cluster.State.Options.MaxMemberMiB = 1;
        Assert.Equal(1 << 20, Quota.Limit);
    }

    [Fact]
    public void The_counters_are_part_of_the_state()
    {
        Fill(Eve);
        var growth = Quota.Growth;
        var snapshot = _cluster.State.TakeSnapshot();
        _cluster.Call(Ada, Grow());

        Assert.True(_cluster.State.Restore(snapshot));
        Assert.Equal(growth, Quota.Growth);
    }

    private static GrainCall CallOf(string grain, string key, string method, object[] arguments) =>
        new(grain, key, method, [.. arguments.Select(static argument => JsonSerializer.SerializeToElement(argument))]);

    private static GrainCall ShelfCall(string key, string method, params object[] arguments) =>
        CallOf(nameof(Shelf), key, method, arguments);

    private static GrainCall DiaryCall(char letter, int chars) =>
        CallOf(nameof(Diary), "a", nameof(IDiary.Write), [letter, chars]);

    private static bool IsNear((long Honest, long Hostile) expected, (long Honest, long Hostile) actual) =>
        Math.Abs(expected.Honest - actual.Honest) <= Overhead
        && Math.Abs(expected.Hostile - actual.Hostile) <= Overhead;

    private long GrowthOf(string member) => Quota.Growth.GetValueOrDefault(member);

    private (long Honest, long Hostile) Measure(Action action)
    {
        var (honest, hostile) = (GrowthOf("a"), GrowthOf("d"));
        action();
        return (GrowthOf("a") - honest, GrowthOf("d") - hostile);
    }

    private GrainCall Grow() => ShelfCall($"{++_grains}", nameof(IShelf.Resize), Piece);

    private void Fill(string key)
    {
        for (var calls = 0; _cluster.Submit(key, Grow()).Status == ExecutionStatus.Done; calls++)
            Assert.InRange(calls, 0, 100);
    }

    /// <summary>The honest member's silo polls.</summary>
    private void Poll()
    {
        for (var i = 0; i < 3; i++)
            _cluster.Call("a/client", GrainCall.Remind);
    }

    private void Attack(string way, string newKey)
    {
        if (way is "new keys" or "reminders of removed keys")
            _cluster.Allow("rival", newKey);
        _ = way switch
        {
            "named key" => _cluster.Submit(Eve, Grow()),
            "listed key" => _cluster.Submit("spare", Grow()),
            "new keys" => _cluster.Submit(newKey, Grow()),
            "store" => _cluster.Submit(Eve, nameof(KeyValueStore), KeyValueOperation.Put(newKey, new byte[Piece])),
            "call ids" => _cluster.Submit(Eve, Grow() with { Id = newKey }),
            _ => _cluster.Submit(newKey, ShelfCall(newKey, nameof(IShelf.ResizeLater), Piece)),
        };
        if (way != "reminders of removed keys")
            return;
        AssertDone(_cluster.Submit("rival", IClientList.ServiceName, new RemoveClient(IdOf(newKey)).Encode()));
        Poll();
    }
}
