using System.Text.Json.Nodes;
using Orleans.Concurrency;
using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A recovery lists what may have left the cluster, from the rows and batches of real grains.</summary>
public sealed class OutgoingWorkTests
{
    private readonly ExecutedGrains _grains = new(typeof(StandingOrder));
    private string _report = "";

    public interface IStandingOrder : IReplicatedGrain, IGrainWithStringKey
    {
        [OneWay]
        Task Pay(int cents);

        Task Plan();
    }

    [Fact]
    public void Without_a_lost_call_only_the_waiting_requests_are_listed()
    {
        Call(nameof(IStandingOrder.Plan));

        var line = Assert.Single(List(BackUp(), lost: null));

        Assert.Equal($"{Assert.Single(new OutboxStore(_grains.Service.Values).All).Id}", $"{line["id"]}");
        Assert.Equal("waiting member 1", $"{line["kind"]} {line["waiting"]![0]} {line["data"]!["cents"]}");
        Assert.Contains($"StandingOrder/a {typeof(Payout)} {line["id"]}", _report, StringComparison.Ordinal);
    }

    [Fact]
    public void Overdue_work_and_the_requests_of_lost_batches_are_listed()
    {
        Call(nameof(IStandingOrder.Plan));
        var backup = BackUp();
        var known = _grains.LastBatch;
        Call(nameof(IStandingOrder.Plan));

        var lines = List(backup, OutgoingWork.FindLost([(new(1), known), (new(2), _grains.LastBatch)]));

        Assert.Equal(["waiting", "lost", "reminder", "call"], lines.Select(static line => $"{line["kind"]}"));
        Assert.Equal(
            new OutboxStore(_grains.Service.Values).For("member", default).Select(static request => $"{request.Id}"),
            lines.Take(2).Select(static line => $"{line["id"]}")
        );
        Assert.Equal("2 tomorrow Pay", $"{lines[1]["sequence"]} {lines[2]["name"]} {lines[3]["name"]}");
        Assert.Matches("overdue scheduled work .2 in all.* NEW ids", _report);
    }

    [Fact]
    public void A_lost_request_has_its_data_if_its_batch_has_the_whole_row()
    {
        var empty = BackUp();
        Call(nameof(IStandingOrder.Plan));

        var line = Assert.Single(List(empty, OutgoingWork.FindLost([(new(1), _grains.LastBatch)])));

        Assert.Equal("lost StandingOrder 1", $"{line["kind"]} {line["grain"]} {line["data"]!["cents"]}");
    }

    private void Call(string method) => _grains.Call(ExecutedGrains.CallOf<StandingOrder>(method));

    private StateTable BackUp()
    {
        var copy = new StateTable();
        copy.SetHeader(_grains.Service.State.Header);
        foreach (var entry in _grains.Service.State.Rows)
            copy.Apply(entry);
        return copy;
    }

    private JsonNode[] List(StateTable grains, JsonObject[]? lost)
    {
        using var file = new StringWriter();
        _report = string.Join('\n', OutgoingWork.Write(grains, lost, _grains.Now.ToDateTimeOffset().AddDays(2), file));
        var lines = $"{file}".Split(file.NewLine, StringSplitOptions.RemoveEmptyEntries);
        return Array.ConvertAll(lines, static line => JsonNode.Parse(line)!);
    }

    public sealed class StandingOrder : ReplicatedGrain, IStandingOrder, IRemindable
    {
        public Task Pay(int cents) =>
            Task.FromResult(Outbox.Send("member", new Payout(cents), OnPaid, TimeSpan.FromHours(1)));

        public async Task Plan()
        {
            await Pay(1);
            await GrainFactory.GetGrain<IStandingOrder>("b").Pay(2);
            await RegisterOrUpdateReminder("tomorrow", TimeSpan.FromDays(1), TimeSpan.FromDays(30));
            await RegisterOrUpdateReminder("next week", TimeSpan.FromDays(7), TimeSpan.FromDays(30));
        }

        public Task ReceiveReminder(string reminderName, TickStatus status) => Pay(3);

        private Task OnPaid(OutboxResult<string> result) =>
            result.Status == OutboxStatus.Refused ? Pay(1) : Task.CompletedTask;
    }
}
