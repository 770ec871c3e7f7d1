using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A call's changes travel in its batch. They take few bytes, and their limit leaves nothing stuck.</summary>
public sealed class WriteLimitTests : LogbookRig
{
    [Fact]
    public void A_small_change_of_a_large_grain_takes_few_bytes()
    {
        const int Calls = 5;
        const int LinesPerCall = 2000;
        const int Letters = Calls * LinesPerCall * Logbook.LettersInLine;
        for (var i = 0; i < Calls; i++)
            Call("a", nameof(ILogbook.Insert), 0, LinesPerCall);
        Assert.InRange(Grains.Service.State.Size, Letters, Letters * 1.1);

        Assert.InRange(BytesOf(nameof(ILogbook.Note), "end"), 0, 100);

        // These changes move bytes through all eight rows of the grain.
        Assert.InRange(BytesOf(nameof(ILogbook.Insert), 0, 1), 100, 400);
        Assert.InRange(BytesOf(nameof(ILogbook.Remove), 0, 1), 0, 300);
        Assert.InRange(BytesOf(nameof(ILogbook.Remove), 10, 1500), 0, 300);

        int BytesOf(string method, params object[] arguments)
        {
            Call("a", method, arguments);
            return Grains.OutcomeBytes;
        }
    }

    [Fact]
    public void A_call_that_writes_too_much_fails_with_the_sizes_and_changes_nothing()
    {
        var before = Grains.Service.State.Root;

        var result = Grains.Submit(new(2), Note("huge", "x"))[0];

        Assert.Matches(
            @"^Rejected: Logbook/huge\.Note writes too much\. Its changes total 800\d{3} bytes, and the limit is 786432\. Nothing changed\.",
            $"{result}"
        );
        Assert.Equal(before, Grains.Service.State.Root);
    }

    [Theory]
    [InlineData("a,huge,b", "Done,Rejected,Done")]
    [InlineData("a,large 1,large 2,b", "Done,Done,NotExecuted,NotExecuted")]
    public void A_call_begins_only_while_its_batch_has_room_for_the_largest_outcome(string keys, string statuses)
    {
        var results = Grains.Submit(new(2), keys.Split(',').Select(static key => Note(key, "x")));

        Assert.Equal(statuses, string.Join(',', results.Select(static result => result.Status)));
        Assert.All(keys.Split(','), (key, index) =>
            Assert.Equal(results[index].Status == ExecutionStatus.Done ? "x" : "", Read(key))
        );
    }

    [Fact]
    public void A_request_that_finds_no_room_in_its_batch_is_deferred()
    {
        var first = Grains.RequestOf(new(2), Note("large 1", "x"));
        var second = Grains.RequestOf(new(3), Note("large 2", "y"));
        var reader = Grains.RequestOf(new(4), CallOf("large 2", nameof(ILogbook.Read)).Encode());

        Assert.Equal([1, 0, 0], Grains.Execute(first, second, reader).Select(static results => results.Length));
        Assert.Equal(["1", "\"y\""], new[] { second, reader }.Select(request => $"{Grains.Execute(request)[0][0]}"));
    }

    [Theory]
    [InlineData("call", "^$", 0)]
    [InlineData("item", "has failed on the item.*writes too much", 0)]
    [InlineData("reminder", "^$", 1)]
    [InlineData("callback", "^$", 1)]
    public void Work_that_writes_too_much_fails_as_if_it_had_thrown_and_work_that_fits_alone_runs(
        string kind,
        string lines,
        int retries
    )
    {
        foreach (var key in new[] { "large 1", "large 2", "huge", "a" })
            Schedule(key, kind);

        RunScheduledAfter(seconds: 2);

        Assert.All(["large 1", "large 2", "a"], key => Assert.Equal(kind, Read(key)));
        Assert.Matches(lines, Read("huge"));
        Assert.Equal(
            Enumerable.Repeat(("huge", 0), retries),
            Scheduled.Select(static work => (work.Key, work.Postponements))
        );
    }

    [Fact]
    public void A_publisher_does_not_write_an_item_for_each_subscriber()
    {
        const int ItemBytes = 16_000;
        const int Copies = 2; // one for the log, and one for all deliveries
        const int MaxOtherBytes = 2000; // keys and counters
        Grains.Submit(
            new(2),
            Enumerable.Range(0, 100).Select(static i => CallOf($"{i}", nameof(ILogbook.Follow), "a").Encode())
        );

        Call("a", nameof(ILogbook.NoteLater), "item", new string('x', ItemBytes));

        Assert.InRange(Grains.OutcomeBytes, Copies * ItemBytes, (Copies * ItemBytes) + MaxOtherBytes);
    }

    [Fact]
    public void An_upgrade_is_refused_if_no_call_could_store_a_grain_in_its_new_form()
    {
        var lines = Enumerable.Range(0, 12_000).Select(static number => new { number });
        Grains.Service.Values.PutBytes(
            "Box/a",
            Services.StoredForm.FromJson(JsonSerializer.SerializeToUtf8Bytes(new { state = lines }))
        );

        Assert.Empty(FindLosses<OldLine>(maxBatchBytes: 1 << 20));
        Assert.Matches(
            "^Box/a: storing its state .* would change .* MaxBatchBytes",
            Assert.Single(FindLosses<NewLine>(maxBatchBytes: 1 << 20))
        );
        Assert.Empty(FindLosses<NewLine>(maxBatchBytes: 4 << 20));

        IReadOnlyList<string> FindLosses<TLine>(int maxBatchBytes) =>
            UpgradeCheck.FindLosses(
                new([typeof(ContractTests.Grain<List<TLine>>)], new ServiceCollection().BuildServiceProvider()),
                Grains.Service.State,
                new() { Cluster = new(4), MaxBatchBytes = maxBatchBytes }
            );
    }

    [Fact]
    public void The_large_fields_of_an_unchanged_class_pass_the_check_of_an_upgrade()
    {
        for (var i = 0; i < 4; i++)
            Call("a", nameof(ILogbook.Insert), 0, 2000);
        var classes = new GrainClasses([typeof(Logbook)], Clock.AddTo(new ServiceCollection()).BuildServiceProvider());

        Assert.Empty(UpgradeCheck.FindLosses(classes, Grains.Service.State, new() { Cluster = new(4) }));
    }

    public sealed record OldLine(int Number);

    public sealed record NewLine(int Number, string Remark = "Nobody has made a remark about this line so far.");
}
