using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

internal enum LifeEvent
{
    Upgrade,
    KillOfAll,
    KillOfSome,
    Replacement,
    RecoveryFromBackup,
    RecoveryFromJournals,
    Import,
}

/// <summary>
/// Takes one application through events. Before each event, the run holds up every feature and gives it work. After the
/// event, it lets the features go on, and compares all that they have ever done with the model.
/// </summary>
internal sealed class LifecycleRun : IAsyncDisposable
{
    private static readonly Feature[] AllFeatures = Enum.GetValues<Feature>();
    private static readonly Feature[] Readers = [Feature.SubscribingClient, Feature.Observer, Feature.Projection];
    private static readonly Feature[] Scheduled = [Feature.SubscribingGrain, Feature.Reminder, Feature.OutboxCallback];

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-lifecycle-");
    private readonly Gate _readers = new();
    private readonly ClientRecords _records = new();
    private readonly Random _random;
    private readonly int _calls;
    private readonly Action<string> _log;
    private readonly Consortium _consortium;
    private readonly Projector _projector;
    private readonly Workload _workload;
    private ShopClient? _client;
    private DateTimeOffset _heldAt;
    private int _newcomers;

    /// <param name="calls">How many random calls are made before the features are held up, and again afterwards.</param>
    public LifecycleRun(Random random, int calls, Action<string> log)
    {
        _random = random;
        _calls = calls;
        _log = log;
        _consortium = new(_root.FullName, log);
        _projector = new(Path.Combine(_root.FullName, "reports.db"), _readers, log);
        _workload = new(random, () => Client.Session, _consortium.Members);
    }

    private ShopClient Client => _client!;

    private IHeartbeat Heartbeat => Client.Session.GetGrain<IHeartbeat>("only");

    private Model Model
    {
        get => _workload.Model;
        set => _workload.Model = value;
    }

    public async Task RunAsync(IEnumerable<LifeEvent> events)
    {
        await _consortium.FoundAsync();
        await ConnectAsync();
        await Heartbeat.Start();
        foreach (var auditor in Model.Auditors)
            await _workload.ToggleAsync(auditor);
        foreach (var shop in Model.ShopKeys)
            await _workload.SellAsync(shop);
        await SettleAsync();

        foreach (var next in events)
        {
            _log($"==== {next}");
            await PassAsync(next);
            await SettleAsync();
            await _workload.ToggleAsync(_workload.Pick(Model.Auditors[1..])); // the first auditor always subscribes
        }

        _log("==== New work after the last event");
        await _workload.RunAllKindsAsync(leaving: null);
        await SettleAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await DisconnectAsync();
        await _consortium.DisposeAsync();
        _root.Delete(recursive: true);
    }

    private Task PassAsync(LifeEvent next) =>
        next switch
        {
            LifeEvent.Upgrade => UpgradeAsync(),
            LifeEvent.KillOfAll => KillAsync([.. _consortium.Members]),
            LifeEvent.KillOfSome => KillAsync(PickMembers(_random.Next(1, 3))),
            LifeEvent.Replacement => ReplaceAsync(_workload.Pick(_consortium.Members)),
            LifeEvent.RecoveryFromBackup => RecoverFromBackupAsync(),
            LifeEvent.RecoveryFromJournals => RecoverFromJournalsAsync(),
            LifeEvent.Import => ImportAsync(),
            _ => throw new ArgumentOutOfRangeException(nameof(next)),
        };

    /// <summary>The client stays connected. The projection is deployed anew, because it finds members by name.</summary>
    private async Task UpgradeAsync()
    {
        await BeginWorkAsync();
        await OldClient.OutliveAsync(_consortium.UpgradeAsync, Client.OpenSession());
        Model = Model with { Version = 2 };
        await _projector.StopAsync();
        await _projector.StartAsync(Model.Version, Client.OpenSession);
    }

    private async Task KillAsync(string[] victims)
    {
        await using (await _consortium.MoveToProcessAsync(victims))
            await BeginWorkAsync();
        _log($"Killed {string.Join(", ", victims)}.");
        _readers.Open(); // so that the readers meet the outage
        await Task.WhenAll(_workload.SellAsync(Model.ShopKeys[0]), _consortium.StartAsync());
        Assert.DoesNotContain(victims, _consortium.ChecksUpgrade); // a restart does not read the whole state again
    }

    private async Task ReplaceAsync(string leaving)
    {
        await BeginWorkAsync(leaving);
        await _consortium.ReplaceAsync(leaving, $"newcomer-{++_newcomers}");
    }

    /// <summary>Two journals continue an older backup, so no call is lost, and every token stays valid.</summary>
    private async Task RecoverFromJournalsAsync()
    {
        var backup = await _consortium.BackUpAsync();
        await BeginWorkAsync();
        await RecoverAsync(backup, PickMembers(2), [.. _workload.SlowPayments]);
    }

    /// <summary>
    /// All calls after the backup are lost. The work that waits in the backup has been done meanwhile, and is done again.
    /// </summary>
    private async Task RecoverFromBackupAsync()
    {
        await BeginWorkAsync();
        var (backup, saved) = (await _consortium.BackUpAsync(), Model);
        Guid[] payments = [.. _workload.SlowPayments];

        // Of all subscribers, only this shop's sees a sale that will be lost. So only its token must be refused.
        var shop = Model.ShopKeys[0];
        await _workload.SellAsync(shop);
        await SettleAsync();
        await HoldWorkAsync(leaving: null);

        Model = Model
            .RollBackTo(saved)
            .GiveUp(Feature.SubscribingClient, [.. _records.Received])
            .Deliver(Feature.SubscribingClient, shop, Model.Refusal);
        await RecoverAsync(backup, survivors: [], payments);
    }

    private async Task RecoverAsync(string backup, string[] survivors, Guid[] waitingPayments)
    {
        await DisconnectAsync();
        var outgoing = await _consortium.RecoverAsync(backup, survivors);
        Assert.All(waitingPayments, id => Assert.Contains($"{id}", outgoing, StringComparison.Ordinal));
        await ConnectAsync();
    }

    /// <summary>
    /// An import refuses waiting deliveries and requests, and advises to let them end. It takes reminders along. It leaves
    /// out the items that clients have yet to read, so each subscriber must get a refusal.
    /// </summary>
    private async Task ImportAsync()
    {
        await BeginWorkAsync();
        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(_consortium.ImportAsync);
        Assert.Contains("work that was under way", refusal.Message, StringComparison.Ordinal);
        await _consortium.ReleaseAsync();
        await WaitForAsync(Scheduled);

        await _consortium.HoldAsync();
        for (var i = 0; i < _calls; i++)
            await _workload.RemindAsync();
        await AssertUnderWayAsync([Feature.Reminder, .. Readers]);
        await DisconnectAsync();
        await _consortium.ImportAsync();
        await _projector.ReleaseTablesAsync();

        Model = Model.GiveUp(Feature.SubscribingClient, [.. _records.Received]);
        foreach (var shop in Model.ShopKeys)
            Model = Model.Deliver(Feature.SubscribingClient, shop, Model.Refusal);
        await ConnectAsync();
    }

    /// <summary>Leaves every feature with work under way. The work of the first calls is caught at any stage.</summary>
    private async Task BeginWorkAsync(string? leaving = null)
    {
        await _workload.RunAsync(_calls);
        await HoldWorkAsync(leaving);
    }

    private async Task HoldWorkAsync(string? leaving)
    {
        _readers.Close();
        await _consortium.HoldAsync();
        await _workload.RunAsync(_calls);
        await _workload.RunAllKindsAsync(leaving);
        await _workload.WaitForPromptAnswersAsync();
        await WaitForAsync(Feature.OutboxHandler); // each member is now in the middle of a slow payment
        await AssertUnderWayAsync([.. Scheduled, .. Readers]);
    }

    private async Task AssertUnderWayAsync(Feature[] features)
    {
        var missing = (await CompareAsync()).FindAll(static difference => difference.IsMissing);
        var counts = missing.CountBy(static difference => difference.Fact.Feature).ToDictionary();
        _log($"Under way: {string.Join(' ', counts)}");
        Assert.Empty(features.Except(counts.Keys));
        _heldAt = DateTimeOffset.UtcNow;
    }

    /// <summary>Lets all work end, and asserts that the result is the model's.</summary>
    private async Task SettleAsync()
    {
        _readers.Open();
        await _consortium.ReleaseAsync();

        // A projection that claims to be current gets no more time.
        await _projector.WaitUntilCurrentAsync();
        var rows = Model.CompareWith(await _projector.ReadAsync());
        AssertNone(rows.FindAll(static difference => difference.Fact.Feature == Feature.Projection));

        await WaitForAsync(AllFeatures);
        await Poll.UntilNoneAsync(async () =>
            await Heartbeat.LastTick() > _heldAt ? null : $"{Feature.Reminder}: the periodic reminder has stopped"
        );
        await Client.AssertTokensStayRefusedAsync();
        _log("All features agree with the model.");
    }

    private Task WaitForAsync(params Feature[] features) =>
        Poll.UntilNoneAsync(async () =>
        {
            var left = (await CompareAsync()).FindAll(difference => features.Contains(difference.Fact.Feature));
            return left is [] ? null : string.Join('\n', left);
        });

    /// <summary>Returns the differences that work under way can explain, and fails for any other.</summary>
    private async Task<List<Difference>> CompareAsync()
    {
        var payments = Bank.WithoutAllowedRepetitions(_consortium.BankCalls);
        var differences = Model.CompareWith([
            .. await Client.ReadGrainsAsync(),
            .. await _projector.ReadAsync(),
            .. _records.Received,
            .. payments.Select(static call => new Fact(Feature.OutboxHandler, "bank", call)),
        ]);
        AssertNone(
            differences.FindAll(static difference =>
                difference
                    is { Fact.Feature: Feature.State or Feature.History }
                        or { IsMissing: false, Fact.Feature: not Feature.Projection }
            )
        );
        return differences;
    }

    private static void AssertNone(List<Difference> differences) =>
        Assert.True(differences is [], string.Join('\n', differences));

    /// <summary>Starts the client and the projection for a new cluster. They keep their tokens and tables.</summary>
    private async Task ConnectAsync()
    {
        Model = Model.GiveUp(Feature.Observer, [.. _records.Received]); // an observer ends with its client
        _client = new(_consortium.LoadCluster(), _consortium.LoadClientKey(), _records, _readers);
        await _client.ListenAsync();
        await _projector.StartAsync(Model.Version, _client.OpenSession);
    }

    private async Task DisconnectAsync()
    {
        await _projector.StopAsync();
        if (_client is not null)
            await _client.DisposeAsync();
        _client = null;
    }

    private string[] PickMembers(int count)
    {
        string[] members = [.. _consortium.Members];
        _random.Shuffle(members);
        return members[..count];
    }
}
