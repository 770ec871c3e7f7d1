using System.Reflection;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>The cases without which the check would prove little. Each must occur for some seed.</summary>
internal enum Occurrence
{
    ActivationAddedToGrainWithoutFields,
    DefaultChangedUnderStateThatHadIt,
    GrainQuietThroughTwoUpgrades,
    UpgradeBeforeScheduledWork,
    UpgradeRefused,
    OldCallerServed,
    OldCallerRefused,
    CallRefusedBetweenPages,
    CallRefusedAfterFailedMigration,
    FailedMigrationReported,
    FailedMigrationCorrected,
    FailedPageCorrected,
    MigrationsOfTwoVersionsDue,
    IndexNotReady,
    EntryExpired,
    EntryOutlivedItsFirstRetention,
}

/// <summary>Takes one application through its versions, with random calls between the upgrades.</summary>
internal sealed class UpgradeRun(AppVersion[] versions, Assembly assembly, ISet<Occurrence> occurred)
{
    private readonly Random _random = new(~versions[0].Seed);
    private readonly List<Deployment> _deployments = [];
    private readonly Dictionary<string, int> _deploymentsAtLastCall = [];
    private long _lastValue = Deployment.FirstUniqueValue;

    /// <summary>The versions and the steps so far.</summary>
    public List<string> Log { get; } = [];

    private Deployment Current => _deployments[^1];

    private UpgradeModel Model => Current.Model;

    public async Task RunAsync()
    {
        Log.Add($"{versions[0]}");
        _deployments.Add(new(new(versions[0]), assembly, occurred));
        foreach (var key in Deployment.Keys[..4]) // the others begin to exist under later versions
            await (_random.OneIn(2) ? WriteAsync(key) : WriteDefaultAsync(key));
        await TakeStepsAsync();
        foreach (var version in versions[1..])
        {
            // The schema has the default of an added member only once some call has run. Until then that default may
            // change, and a migration that reads the member is refused.
            if (
                version.Changes.Exists(static change =>
                    change.Kind is Change.ChangeAddedDefault or Change.MigrateMember
                )
            )
                await Current.CompareValuesAsync("nobody");
            Log.Add($"{version}");
            if (version.MayBeRefused)
            {
                await RehearseAsync(version);
                continue;
            }

            NoteUpgrade(version);
            _deployments.Add(Current.UpgradeTo(version));
            await TakeStepsAsync();
        }

        await WaitAsync(days: 0);
    }

    /// <summary>Tries an upgrade that may be refused on a copy of the state.</summary>
    private async Task RehearseAsync(AppVersion version)
    {
        try
        {
            await Current.UpgradeTo(version).SettleAsync();
            Log.Add("  accepted, and then undone");
        }
        catch (InvalidDataException)
        {
            Log.Add("  refused");
            occurred.Add(Occurrence.UpgradeRefused);
        }
    }

    /// <summary>Half of the grains stay quiet, and some versions get no call at all.</summary>
    private async Task TakeStepsAsync()
    {
        string[] active = [.. Deployment.Keys.OrderBy(_ => _random.Next()).Take(3)];
        Func<string, Task>[] steps =
        [
            WriteAsync,
            WriteAsync,
            WriteAsync,
            WriteDefaultAsync,
            EditCardAsync,
            EditCardAsync,
            VisitAsync,
            Current.CompareValuesAsync,
            _ => Current.CompareIndexesAsync(),
            key => _random.OneIn(2) ? DeleteAsync(key) : Task.CompletedTask,
        ];
        for (var left = _random.OneOf(0, 4, 8, 12); left > 0; left--)
            await _random.OneOf(steps)(_random.OneOf(active));
        if (!_random.OneIn(3))
            await WaitAsync(_random.OneOf(0, 3, 10, 30));
    }

    private Task WaitAsync(int days)
    {
        Log.Add($"  {days} days pass, and the scheduled work runs");
        Current.Tester.Time += TimeSpan.FromDays(days);
        return Current.SettleAsync();
    }

    private Task WriteAsync(string key) => WriteAsync(key, _ => ++_lastValue);

    /// <summary>Such a call relies on a default, although it may change no byte of a state.</summary>
    private Task WriteDefaultAsync(string key) => WriteAsync(key, static member => member.Default);

    private async Task WriteAsync(string key, Func<Member, long> valueOf)
    {
        if (_random.Pick(Model.Version.Writable) is not { } member)
            return;
        var value = valueOf(member);
        await CallAsync(
            key,
            $"Write({member.Id}, {value})",
            grain => grain.Write(member.Id, value),
            () => Wrote(key, member, value)
        );
    }

    private Task VisitAsync(string key) =>
        CallAsync(key, "Visit()", static grain => grain.Visit(), () => Model.Visit(key, Current.Tester.Time));

    private Task DeleteAsync(string key) =>
        CallAsync(key, "Delete()", static grain => grain.Delete(), () => Model.Grains.Remove(key));

    /// <summary>A caller of any version so far changes one member. It may be refused once the card has changed.</summary>
    private async Task EditCardAsync(string key)
    {
        var since = _deployments[_random.Next(_deployments.Count)..];
        var (caller, card) = (since[0], CardOf(since[0]));
        if (_random.Pick(Model.Version.Members.Where(member => card.Contains(member.Id))) is not { } member)
            return;
        var value = ++_lastValue;
        try
        {
            await CallAsync(
                key,
                $"PutCard(GetCard() with {{ M{member.Id} = {value} }}) by version {caller.Version.Number}",
                _ => caller.Client.EditCardAsync(Current.Tester, key, member.Id, value),
                () => Wrote(key, member, value)
            );
            Note(Occurrence.OldCallerServed, caller != Current);
        }
        catch (PbftException refusal) when (since.Exists(later => !card.SetEquals(CardOf(later))))
        {
            Log.Add($"    refused: {refusal.Message}");
            occurred.Add(Occurrence.OldCallerRefused);
            await Current.CompareValuesAsync(key);
        }

        static HashSet<int> CardOf(Deployment deployment) =>
            [.. deployment.Version.Assignable.Select(static member => member.Id)];
    }

    /// <summary>Makes a call at a time of its own, tells the model, and compares the grain's values.</summary>
    private async Task CallAsync(string key, string text, Func<IGeneratedGrain, Task> call, Action inModel)
    {
        Log.Add($"  {key}.{text}");
        Current.Tester.Time += TimeSpan.FromSeconds(1);
        if (!await Current.TryCallAsync(key, call))
        {
            Log.Add("    refused, because a migration is pending");
            return;
        }

        inModel();
        _deploymentsAtLastCall[key] = _deployments.Count;
        await Current.CompareValuesAsync(key);
    }

    private void Wrote(string key, Member member, long value)
    {
        Model.Write(key, member, value);
        if (value >= Deployment.FirstUniqueValue)
            Model.Record(key, Current.Tester.Time, member, value);
    }

    private void NoteUpgrade(AppVersion next)
    {
        var (old, grains) = (Model.Version, Model.Grains);
        Note(Occurrence.UpgradeBeforeScheduledWork, _deployments.Count > 1 && !Current.IsSettled);
        Note(Occurrence.FailedMigrationCorrected, Current.IsSettled && Model.Blocked.Contains("a"));
        Note(Occurrence.FailedPageCorrected, Current.IsSettled && Model.Blocked.Any(static key => key != "a"));
        Note(
            Occurrence.MigrationsOfTwoVersionsDue,
            Model.Blocked.Count > 0 && next.Migrations.Count > old.Migrations.Count
        );
        Note(
            Occurrence.GrainQuietThroughTwoUpgrades,
            grains.Keys.Any(key => _deploymentsAtLastCall[key] < _deployments.Count)
        );
        Note(
            Occurrence.ActivationAddedToGrainWithoutFields,
            grains.Count > 0 && !old.HasFieldsOrActivation && next.Activation is not null
        );
        Note(
            Occurrence.DefaultChangedUnderStateThatHadIt,
            old.Members.Exists(member =>
                member.Store.Kind is StoreKind.State or StoreKind.InheritedState
                && next.Find(member.Id) is { } now
                && now.Default != member.Default
                && grains.Values.Any(grain => old.MembersOf(member.Store).All(m => grain[m.Id][0] == m.Default))
            )
        );
    }

    private void Note(Occurrence occurrence, bool hasOccurred)
    {
        if (hasOccurred)
            occurred.Add(occurrence);
    }
}
