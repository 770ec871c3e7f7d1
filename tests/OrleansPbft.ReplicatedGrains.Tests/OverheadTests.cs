using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What the replicas do around the code of grains is charged too, so it is bounded for each request.</summary>
public sealed class OverheadTests
{
    private readonly ExecutedGrains _grains = new(typeof(Granary));

    [Fact]
    public void A_built_in_call_with_a_small_answer_pays_for_the_record_that_it_reads()
    {
        var request = Guid.Parse($"{Call(nameof(IGranary.Order), 16_000)}".Trim('"'));

        _grains.Call(GrainCall.IsWaiting(request, "member"));

        Assert.InRange(_grains.Steps, 4000, 6000);
    }

    [Fact]
    public void A_request_of_polls_stops_when_failing_work_has_used_its_steps_and_the_next_goes_on()
    {
        Call(nameof(IGranary.FailLater), 400);
        var polls = Enumerable.Repeat(GrainCall.Remind.Encode(), 400);
        var scheduled = new Reminders(_grains.Service.Values);

        Assert.Equal(ExecutionStatus.NotExecuted, _grains.Submit(new(2), polls)[^1].Status);
        Assert.InRange(_grains.Steps, Work.OfClientInBatch, Work.OfClientInBatch + (2 * GrainPrices.StepsPerFailure));
        Assert.InRange(scheduled.All.Count(), 100, 200);

        Assert.InRange(_grains.RunScheduled(), 2, 3);
        Assert.Empty(scheduled.All);
    }

    [Theory]
    [InlineData("test")]
    [InlineData("remove")]
    public void A_call_pays_for_a_large_entry_whose_value_it_does_not_read(string use)
    {
        Call(nameof(IGranary.Fill), 1, 128_000);

        Call(nameof(IGranary.Touch), use);

        Assert.InRange(StepsOfCallIn(sequence: 2), 2000, 5000);
    }

    [Fact]
    public void A_call_fails_alone_if_the_feed_of_its_changes_takes_too_many_steps()
    {
        var result = _grains.Submit(new(2), ExecutedGrains.CallOf<Granary>(nameof(IGranary.Fill), 10_000, 1).Encode())[
            0
        ];

        Assert.Contains("more than 5000000 steps", $"{result}", StringComparison.Ordinal);
        Assert.False(_grains.Service.Values.Contains("Granary/a"));
    }

    [Theory]
    [InlineData(256, ExecutionStatus.Done)]
    [InlineData(257, ExecutionStatus.Rejected)]
    public void A_call_has_a_limited_number_of_arguments(int count, ExecutionStatus expected)
    {
        var call = GrainCall.WhoAmI with
        {
            Args = [.. Enumerable.Repeat(System.Text.Json.JsonElement.Parse("0"), count)],
        };

        Assert.Equal(expected, _grains.Submit(new(2), call.Encode())[0].Status);
    }

    [Fact]
    public void The_charge_does_not_depend_on_what_a_replica_has_read_before_or_on_a_restart()
    {
        Call(nameof(IGranary.Fill), 1, 1);
        HashSet<int> charges = [];
        for (var i = 0; i < 40; i++)
        {
            _grains.Service.Inspect(GrainCall.Exists(nameof(Granary), "a"));
            if (i % 2 == 0)
                _grains.RestartFirst();
            Call(nameof(IGranary.Touch), "test");
            charges.Add(_grains.Steps);
        }

        Assert.Single(charges);
    }

    private OperationResult Call(string method, params object[] arguments) =>
        _grains.Call(ExecutedGrains.CallOf<Granary>(method, arguments));

    private long StepsOfCallIn(long sequence) => _grains.Service.CallsIn(sequence).Single().Steps;

    public interface IGranary : IReplicatedGrain, IGrainWithStringKey
    {
        Task Fill(int entries, int chars);

        Task<bool> Touch(string use);

        Task<Guid> Order(int chars);

        Task FailLater(int times);

        [OneWay]
        Task Fail();
    }

    public sealed record Resupply(string Text) : IOutboxRequest<int>;

    [AllowRead(GrainData.Changes)]
    public sealed class Granary([FromKeyedServices("crates")] IDurableDictionary<int, string> crates)
        : ReplicatedGrain,
            IGranary
    {
        public Task Fill(int entries, int chars)
        {
            for (var i = 0; i < entries; i++)
                crates[i] = new('x', chars);
            return Task.CompletedTask;
        }

        public Task<bool> Touch(string use) =>
            Task.FromResult(use == "test" ? crates.ContainsKey(0) : crates.Remove(0));

        public Task<Guid> Order(int chars) =>
            Task.FromResult(Outbox.Send("member", new Resupply(new('x', chars)), OnAnswer, TimeSpan.FromHours(1)));

        public async Task FailLater(int times)
        {
            for (var i = 0; i < times; i++)
                await GrainFactory.GetGrain<IGranary>(Key).Fail();
        }

        public Task Fail() => throw new InvalidOperationException("The granary is closed.");

        private Task OnAnswer(OutboxResult<int> result) => Fill(result.Answer, 1);
    }
}
