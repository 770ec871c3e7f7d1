using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Admin;
using OrleansPbft.Node;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

[Trait("Category", "Long")]
public sealed class FailedWorkApiTests
{
    private const string Operator = "the-operators-token";
    private const string Application = "the-applications-token";

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_local_clusters_operator_sees_retries_and_discards_failed_work()
    {
        var host = await HostTests.StartAsync(typeof(FailedWorkTests.KeptPurse), add: static silo =>
        {
            silo.Configuration["Pbft:Http:Token"] = Operator;
            silo.Configuration["Pbft:Http:ApplicationToken"] = Application;
            silo.AddPbftEndpoints("http://127.0.0.1:0");
        });
        try
        {
            await DecideAsync(host);
        }
        finally
        {
            await host.StopAndDisposeAsync();
        }
    }

    private static async Task DecideAsync(IHost host)
    {
        var server = host.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single();
        using var http = new HttpClient { BaseAddress = new(server.Urls.First()), Timeout = SafetyNet.Limit };
        var grains = host.Services.GetRequiredService<IGrainFactory>();
        var (ada, bob) = (grains.GetGrain<IKeptPurse>("ada"), grains.GetGrain<IKeptPurse>("bob"));
        await bob.Freeze(true);
        await ada.Pay("bob", 30);
        await ada.Pay("bob", 40);
        await Poll.UntilAsync(() => Measure(host, "pbft.scheduled.failed") is [2, 2, 2, 2]);

        http.DefaultRequestHeaders.Authorization = new("Bearer", Application);
        using var refused = await http.PostAsJsonAsync(
            FailedWorkRequest.DiscardPath,
            new FailedWorkRequest([]),
            Cancelled
        );
        http.DefaultRequestHeaders.Authorization = new("Bearer", Operator);
        using var malformed = await http.PostAsJsonAsync(
            FailedWorkRequest.RetryPath,
            new FailedWorkRequest(["x"]),
            Cancelled
        );
        var work = (await http.GetFromJsonAsync<FailedWorkPage>(FailedWorkPage.Path, Cancelled))!.Work;
        var (first, second) = (work[0].Id, work[1].Id);
        var again = await PostAsync(FailedWorkRequest.RetryPath, first);
        await bob.Freeze(false);
        var discarded = await PostAsync(FailedWorkRequest.DiscardPath, first);
        var retried = await PostAsync(FailedWorkRequest.RetryPath, first, second);

        Assert.Equal((HttpStatusCode.Forbidden, HttpStatusCode.BadRequest), (refused.StatusCode, malformed.StatusCode));
        Assert.Equal(
            [
                "bob Receive [30] KeptPurse/ada The purse is frozen.",
                "bob Receive [40] KeptPurse/ada The purse is frozen.",
            ],
            work.Select(static one => $"{one.Key} {one.Method} {one.Data} {one.Sender} {one.Error}")
        );
        Assert.Equal([new(first, false, 0, "KeptPurse.Receive has failed again. The purse is frozen.")], again);
        Assert.Equal([new(first, true, 0)], discarded);
        Assert.Equal([new(first, false, 0, "There is no failed work with this id."), new(second, true, 0)], retried);
        Assert.Equal("40", await bob.Log());
        await Poll.UntilAsync(() => Measure(host, "pbft.scheduled.failed") is [0, 0, 0, 0]);

        // Failing reminders follow the failed work, also on a further page.
        await bob.Freeze(true);
        await ada.Pay("bob", 50);
        await Task.WhenAll(Enumerable.Range(1, FailedWorkPage.Size + 1).Select(bob.ReceiveLater));
        await Poll.UntilNoneAsync(async () =>
            (work = await ListAsync()).Length == FailedWorkPage.Size + 2 ? null : $"{work.Length} have failed."
        );
        var reminder = work[^1];
        var kept = Assert.Single(await PostAsync(FailedWorkRequest.DiscardPath, reminder.Id));
        var failedAgain = Assert.Single(await PostAsync(FailedWorkRequest.RetryPath, reminder.Id));

        Assert.Equal(work.Length, work.DistinctBy(static one => one.Id).Count());
        Assert.Equal(("Receive", null), (work[0].Method, work[0].NextAttempt));
        Assert.Equal(
            ("bob", "ReceiveReminder", "The purse is frozen."),
            (reminder.Key, reminder.Method, reminder.Error)
        );
        Assert.Contains("cannot be discarded", kept.Error, StringComparison.Ordinal);
        Assert.Equal("KeptPurse.ReceiveReminder has failed again. The purse is frozen.", failedAgain.Error);

        async Task<FailedWorkDocument[]> ListAsync()
        {
            var page = (await http.GetFromJsonAsync<FailedWorkPage>(FailedWorkPage.Path, Cancelled))!;
            var rest = page.Next is null
                ? null
                : await http.GetFromJsonAsync<FailedWorkPage>($"{FailedWorkPage.Path}?after={page.Next}", Cancelled);
            return [.. page.Work, .. rest?.Work ?? []];
        }

        async Task<FailedWorkResult[]> PostAsync(string path, params string[] ids)
        {
            using var response = await http.PostAsJsonAsync(path, new FailedWorkRequest(ids), Cancelled);
            return (
                await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<FailedWorkAnswer>(Cancelled)
            )!.Results;
        }
    }

    private static List<double> Measure(IHost host, string name)
    {
        List<double> values = [];
        var meter = host.Services.GetRequiredService<ReplicaMetrics>().Meter;
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, own) =>
        {
            if (instrument.Name == name && instrument.Meter == meter)
                own.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => values.Add(value));
        listener.Start();
        listener.RecordObservableInstruments();
        return values;
    }
}
