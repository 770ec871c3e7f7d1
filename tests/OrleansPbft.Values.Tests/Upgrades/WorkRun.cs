using System.Reflection;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>Takes work through an application's versions, with random recoveries and imports between the upgrades.</summary>
/// <param name="file">The path for exports.</param>
/// <param name="occurred">Gets a sentence for each case that has occurred.</param>
internal sealed class WorkRun(WorkVersion[] versions, Assembly assembly, string file, ISet<string> occurred)
{
    private const int MaxPolls = 1000;

    private static readonly string[] Receivers = [WorkVersion.Fragile, "b", "c"];

    private readonly Random _random = new(~versions[0].Seed);
    private int _texts;

    /// <summary>The versions and the steps so far.</summary>
    public List<string> Log { get; } = [];

    private WorkCluster Cluster => field ??= new(versions[0], assembly);

    private WorkModel Model => field ??= new(Cluster, occurred);

    public void Run()
    {
        Log.Add($"{versions[0]}");
        foreach (var receiver in Receivers)
            Cluster.Call("Receiver", receiver, "Visit");
        foreach (var next in versions[1..])
        {
            Action[] steps =
            [
                Begin,
                Begin,
                Begin,
                Subscribe,
                Answer,
                PollSome,
                Settle,
                Wait,
                _random.OneOf(Recover, Import),
            ];
            for (var left = _random.OneOf(2, 6, 10); left > 0; left--)
                _random.OneOf(steps)();
            Upgrade(next);
            if (_random.OneIn(2))
                Settle();
        }

        Answer();
        Wait();
        Settle();
        Assert.Empty(Model.Waiting);
        Assert.DoesNotMatch("\"key\":\"~(due|held|outbox)/", Cluster.Export());
    }

    /// <summary>
    /// The check must object exactly if the version cannot read what is stored. More work begins after the check,
    /// especially work that the version cannot read.
    /// </summary>
    private void Upgrade(WorkVersion next)
    {
        Log.Add($"{next}");
        var check = Cluster.Check(next);
        string[] removals = [.. check.Removals.Select(static removal => removal.Name)];
        string[] objections = [.. check.Losses, .. removals];
        Assert.True(Model.CanRead(next) == objections is [], $"The check is wrong: [{string.Join(' ', objections)}]");
        if (check.Losses is not [] || (removals is not [] && _random.OneIn(3)))
        {
            Log.Add("  refused");
            occurred.Add("An upgrade is refused");
            return;
        }

        // An upgrade that changes neither methods nor consents wakes nothing. The backoff then gives up held work.
        if (
            !next.Methods.ToHashSet().SetEquals(Cluster.Version.Methods)
            || !removals.ToHashSet().SetEquals(Cluster.Removals)
        )
            Model.Checked = [.. Model.Waiting];
        foreach (var kind in Enum.GetValues<WorkKind>())
        {
            if (next.Has(Cluster.Version.MethodOf(kind)) && !_random.OneIn(4))
                continue;
            if (kind == WorkKind.ExplicitItem)
                Subscribe();
            Begin(kind);
        }

        Log.Add($"  the upgrade takes effect, with consent to [{string.Join(' ', removals)}]");
        Outlast("a new namespace", next.Inbox != Cluster.Version.Inbox);
        Cluster.Upgrade(next, removals);
    }

    private void Begin() => Begin(_random.OneOf(Enum.GetValues<WorkKind>()));

    /// <summary>Begins a few pieces for one receiver, so that there is an order to keep.</summary>
    private void Begin(WorkKind kind)
    {
        var (sender, receiver) = (_random.OneOf("s", "t"), _random.OneOf(Receivers));
        if (kind is WorkKind.Reminder or WorkKind.Answer && Model.IsBlocked(receiver))
            return;
        for (var left = _random.Next(1, 4); left > 0; left--)
        {
            Cluster.Now = Cluster.Now.Plus(TimeSpan.FromMilliseconds(_random.Next(2)));
            Begin(kind, sender, receiver, $"w{++_texts}.{_random.OneOf("plain", "query", "call")}");
        }
    }

    private void Begin(WorkKind kind, string sender, string receiver, string text)
    {
        var source = kind switch
        {
            WorkKind.OneWay or WorkKind.AuthorizedOneWay => sender,
            WorkKind.ImplicitItem => Cluster.Version.Inbox,
            WorkKind.ExplicitItem => "news",
            _ => null,
        };
        var method = kind == WorkKind.ExplicitItem ? "" : Cluster.Version.MethodOf(kind);
        var piece = new Piece(kind, text, receiver, source, method, Cluster.Silo);
        Log.Add($"  {kind} {text} for {(kind == WorkKind.ExplicitItem ? "all" : receiver)} from {source ?? receiver}");
        if (kind == WorkKind.Reminder)
        {
            var hours = _random.Next(2);
            Cluster.Call("Receiver", receiver, "Remind", text, hours);
            piece = piece with { Due = Cluster.Now.Plus(TimeSpan.FromHours(hours)) };
        }
        else if (kind == WorkKind.Answer)
        {
            piece.Request = Cluster.Call("Receiver", receiver, "Ask", text).GetGuid();
        }
        else
        {
            Cluster.Call("Sender", sender, $"{kind}", receiver, text);
        }

        Model.Waiting.AddRange(
            kind == WorkKind.ExplicitItem
                ? Model.Subscriptions.Keys.Select(key => piece with { Receiver = key })
                : [piece]
        );
    }

    /// <summary>A second subscription replaces the method and the key of the first.</summary>
    private void Subscribe()
    {
        var receiver = _random.OneOf(Receivers);
        if (Model.IsBlocked(receiver))
            return;
        Log.Add($"  {receiver} subscribes");
        Cluster.Call("Receiver", receiver, "Subscribe");
        var isRepair = Model.Subscriptions.TryGetValue(receiver, out var old) && !Cluster.Version.Has(old.Method);
        Model.Subscriptions[receiver] = (Cluster.Version.MethodOf(WorkKind.ExplicitItem), Cluster.Silo);
        if (isRepair)
            Wait(); // only the backoff tries the held items again
    }

    private void Answer()
    {
        Log.Add("  the member answers");
        foreach (var piece in Model.Waiting.Where(static piece => piece.Request is not null))
        {
            Cluster.Answer(piece.Request!.Value, piece.Text);
            piece.Request = null;
        }
    }

    private void Wait()
    {
        Log.Add("  an hour passes");
        Cluster.Now = Cluster.Now.Plus(TimeSpan.FromHours(1));
    }

    /// <summary>Leaves fills, scans and queues half done.</summary>
    private void PollSome()
    {
        var polls = _random.Next(1, 6);
        Log.Add($"  {polls} polls");
        while (polls-- > 0)
            Poll();
    }

    /// <summary>No time passes, so held work must be woken when its cause is gone.</summary>
    private void Settle()
    {
        Log.Add("  all due work runs");
        for (var polls = 0; Poll(); polls++)
            Assert.True(polls < MaxPolls, "The work does not end.");
        Model.RequireCauses();
    }

    private bool Poll()
    {
        var wasDue = Cluster.Poll();
        Model.Account();
        return wasDue;
    }

    private void Recover()
    {
        var mayLackRevocations = _random.OneIn(3);
        Log.Add($"  a recovery{(mayLackRevocations ? " that inherits no key" : "")}");
        Outlast("a recovery", !mayLackRevocations);
        Cluster.Recover(mayLackRevocations);
        if (mayLackRevocations)
            Model.FirstValidSilo = Cluster.Silo;
    }

    /// <summary>An import carries reminders and subscriptions, and must refuse all other work.</summary>
    private void Import()
    {
        if (!_random.OneIn(3))
        {
            Answer();
            Settle();
        }

        Log.Add("  an import");
        if (Model.Waiting.Exists(static piece => piece.Kind != WorkKind.Reminder) || !Model.CanRead(Cluster.Version))
        {
            Assert.Throws<InvalidDataException>(() => Cluster.Import(file));
            occurred.Add("An import is refused");
            return;
        }

        Outlast("an import");
        Cluster.Import(file);
    }

    private void Outlast(string change, bool happens = true) =>
        occurred.UnionWith(Model.Waiting.Where(_ => happens).Select(piece => $"{piece.Kind} outlasts {change}"));
}
