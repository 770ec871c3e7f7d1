using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What the replicas do around the code of grains is charged too, so it is bounded for each request.</summary>
public sealed class OverheadTests
{
    private readonly ExecutedGrains _grains = new(typeof(OverheadGrain));

    [Fact]
    public void A_built_in_call_with_a_small_answer_pays_for_the_record_that_it_reads()
    {
        const int Bytes = 16_000;
        const int LoadingAndParsing = Bytes * (1 + GrainPrices.RowBytesPerRecordByte) / GrainPrices.RowBytesPerStep;
        const int MaxFixedSteps = 1500; // the operation, and the other fields of the record
        var request = Guid.Parse($"{Call(nameof(IOverheadGrain.SendRequest), Bytes)}".Trim('"'));

        _grains.Call(GrainCall.IsWaiting(request, "member"));

        Assert.InRange(_grains.Steps, LoadingAndParsing, LoadingAndParsing + MaxFixedSteps);
    }

    [Fact]
    public void A_request_of_polls_stops_when_failures_have_used_its_steps_and_the_next_request_continues()
    {
        const int Calls = 400;
        const int MaxFailuresInRequest = Work.OfClientInBatch / GrainPrices.StepsPerFailure;
        Call(nameof(IOverheadGrain.FailLater), Calls);
        var polls = Enumerable.Repeat(GrainCall.Remind.Encode(), Calls);
        var scheduled = new WorkStore(_grains.Service.Values);

        Assert.Equal(ExecutionStatus.NotExecuted, _grains.Submit(new(2), polls)[^1].Status);
        Assert.InRange(_grains.Steps, Work.OfClientInBatch, Work.OfClientInBatch + (2 * GrainPrices.StepsPerFailure));
        Assert.InRange(scheduled.All.Count(), Calls - MaxFailuresInRequest, Calls / 2);

        Assert.InRange(_grains.RunScheduled(), 2, 3);
        Assert.Empty(scheduled.All);
    }

    [Theory]
    [InlineData("test")]
    [InlineData("remove")]
    public void A_call_pays_for_a_large_entry_whose_value_it_does_not_read(string use)
    {
        const int Bytes = 128_000;
        const int Loading = Bytes / GrainPrices.BytesPerStep;
        const int MaxFixedSteps = 3000; // the activation, the look-up, and a removal with its entry in the feed
        Call(nameof(IOverheadGrain.Fill), 1, Bytes);

        Call(nameof(IOverheadGrain.Touch), use);

        Assert.InRange(StepsOfCallIn(sequence: 2), Loading, Loading + MaxFixedSteps);
    }

    [Fact]
    public void A_call_fails_alone_if_the_feed_of_its_changes_takes_too_many_steps()
    {
        var result = _grains.Submit(
            new(2),
            ExecutedGrains.CallOf<OverheadGrain>(nameof(IOverheadGrain.Fill), 10_000, 1).Encode()
        )[0];

        Assert.Contains("more than 5000000 steps", $"{result}", StringComparison.Ordinal);
        Assert.False(_grains.Service.Values.Contains("OverheadGrain/a"));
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
    public void The_charge_depends_neither_on_earlier_reads_nor_on_a_restart()
    {
        Call(nameof(IOverheadGrain.Fill), 1, 1);
        HashSet<int> charges = [];
        for (var i = 0; i < 40; i++)
        {
            _grains.Service.Inspect(GrainCall.Exists(nameof(OverheadGrain), "a"));
            if (i % 2 == 0)
                _grains.RestartFirst();
            Call(nameof(IOverheadGrain.Touch), "test");
            charges.Add(_grains.Steps);
        }

        Assert.Single(charges);
    }

    private OperationResult Call(string method, params object[] arguments) =>
        _grains.Call(ExecutedGrains.CallOf<OverheadGrain>(method, arguments));

    private long StepsOfCallIn(long sequence) => _grains.Service.CallsIn(sequence).Single().Steps;

    public interface IOverheadGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Fill(int entries, int chars);

        Task<bool> Touch(string use);

        Task<Guid> SendRequest(int chars);

        Task FailLater(int times);

        [OneWay]
        Task Fail();
    }

    public sealed record PaddedRequest(string Text) : IOutboxRequest<int>;

    [AllowRead(GrainData.Changes)]
    public sealed class OverheadGrain([FromKeyedServices("items")] IReplicatedDictionary<int, string> items)
        : ReplicatedGrain,
            IOverheadGrain
    {
        public Task Fill(int entries, int chars)
        {
            for (var i = 0; i < entries; i++)
                items[i] = new('x', chars);
            return Task.CompletedTask;
        }

        public Task<bool> Touch(string use) => Task.FromResult(use == "test" ? items.ContainsKey(0) : items.Remove(0));

        public Task<Guid> SendRequest(int chars) =>
            Task.FromResult(Outbox.Send("member", new PaddedRequest(new('x', chars)), OnAnswer, TimeSpan.FromHours(1)));

        public async Task FailLater(int times)
        {
            for (var i = 0; i < times; i++)
                await GrainFactory.GetGrain<IOverheadGrain>(Key).Fail();
        }

        public Task Fail() => throw new InvalidOperationException("The call has failed.");

        private Task OnAnswer(OutboxResult<int> result) => Fill(result.Answer, 1);
    }
}
