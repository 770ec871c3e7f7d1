using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The next page skips nothing, or fails.</summary>
public sealed class PageCursorTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Lineup));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ILineup Own => _grains.GetGrain<ILineup>("a");

    [Theory]
    [InlineData("list", "remove first", null)]
    [InlineData("list", "insert", null)]
    [InlineData("list", "swap", null)]
    [InlineData("list", "refill", null)]
    [InlineData("queue", "refill", null)]
    [InlineData("list", "add", "4 5 6 7")]
    [InlineData("list", "remove last", "4 5")]
    [InlineData("list", "clear", "")]
    [InlineData("queue", "add", "4 5 6 7")]
    [InlineData("queue", "remove first", "4 5 6")]
    public async Task A_page_by_position_fails_if_elements_have_moved(string collection, string change, string? rest)
    {
        await Own.Change("refill");
        var first = await ReadAsync(collection, after: null, limit: 3);

        await Own.Change(change);

        var second = ReadAsync(collection, first.Next, limit: 10);
        if (rest is null)
            Assert.Contains(
                "Read again from the first page",
                (await Assert.ThrowsAsync<PbftOperationException>(() => second)).Message,
                StringComparison.Ordinal
            );
        else
            Assert.Equal(rest, string.Join(' ', (await second).Entries));
    }

    [Fact]
    public async Task A_list_whose_elements_have_moved_is_read_again_and_may_be_assigned_while_it_is_enumerated()
    {
        foreach (var change in (string[])["refill", "remove first", "negate"])
            await Own.Change(change);

        var first = await ReadAsync("list", after: null, limit: 3);
        var second = await ReadAsync("list", first.Next, limit: 3);

        Assert.Equal([-2, -3, -4, -5, -6], first.Entries.Concat(second.Entries));
    }

    [Fact]
    public async Task An_empty_cursor_skips_no_key_and_no_page_of_keys_ends_with_one()
    {
        string[] keys = ["", " ", "  ", "a"];
        foreach (var key in keys)
            await _grains.GetGrain<ILineup>(key).Change("add");
        List<string> listed = [];

        for (var after = ""; after is not null && listed.Count <= keys.Length; )
        {
            var page = await _grains.ListKeysAsync<ILineup>(after, 1, Cancelled);
            listed.AddRange(page.Keys);
            after = page.Next;
            Assert.NotEqual("", after);
        }

        Assert.Equal(keys, listed);
    }

    private Task<EntryPage<int>> ReadAsync(string collection, string? after, int limit) =>
        _grains.ReadEntriesAsync<ILineup, int>("a", new(collection), range: null, after, limit, Cancelled);

    public interface ILineup : IReplicatedGrain, IGrainWithStringKey
    {
        Task Change(string change);
    }

    [AllowAnonymous]
    [AllowRead(GrainData.State | GrainData.Keys)]
    public sealed class Lineup(
        [FromKeyedServices("list")] IReplicatedList<int> list,
        [FromKeyedServices("queue")] IReplicatedQueue<int> queue
    ) : ReplicatedGrain, ILineup
    {
        public Task Change(string change)
        {
            if (change is "clear" or "refill")
            {
                list.Clear();
                queue.Clear();
            }

            switch (change)
            {
                case "refill":
                    for (var number = 1; number <= 6; number++)
                        Add(number);
                    break;
                case "add":
                    Add(7);
                    break;
                case "remove first":
                    list.RemoveAt(0);
                    queue.Dequeue();
                    break;
                case "remove last":
                    list.RemoveAt(list.Count - 1);
                    break;
                case "insert":
                    list.Insert(1, 0);
                    break;
                case "swap":
                    (list[0], list[5]) = (list[5], list[0]);
                    break;
                case "negate":
                    var index = 0;
                    foreach (var number in list)
                        list[index++] = -number;
                    break;
            }

            return Task.CompletedTask;
        }

        private void Add(int number)
        {
            list.Add(number);
            queue.Enqueue(number);
        }
    }
}
