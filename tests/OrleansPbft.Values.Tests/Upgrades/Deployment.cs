using System.Reflection;
using System.Text.RegularExpressions;
using OrleansPbft.Testing;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>One version in a tester, beside its model. It compares their answers.</summary>
internal sealed partial class Deployment(UpgradeModel model, Assembly assembly, ISet<Occurrence> occurred)
{
    /// <summary>The values from here on are written by one call each. Initializers and activations have smaller ones.</summary>
    public const long FirstUniqueValue = 1_000_000;

    public static readonly string[] Keys = ["a", "b", "c", "d", "e", "f"];

    public UpgradeModel Model => model;

    public AppVersion Version => model.Version;

    public ReplicatedGrainTester Tester { get; } = new(assembly.GetType($"{model.Version.Namespace}.Account")!);

    public VersionClient Client { get; } = VersionClient.Of(model.Version, assembly);

    /// <summary>True once the work that the upgrade has scheduled is done.</summary>
    public bool IsSettled { get; private set; }

    /// <exception cref="InvalidDataException">The upgrade is refused.</exception>
    public Deployment UpgradeTo(AppVersion version)
    {
        var next = new Deployment(model.UpgradeTo(version), assembly, occurred);
        next.Tester.Time = Tester.Time;
        var state = Tester.Export();
        if (version.RemovesDataOf(Version))
        {
            Assert.Throws<InvalidDataException>(() => next.Tester.Import(state));
            next.Tester.Import(state, allowedRemovals: "*");
        }
        else
        {
            next.Tester.Import(state);
        }

        return next;
    }

    /// <summary>Makes a call. It must be refused if a migration of the grain fails, and may be while pages are left.</summary>
    /// <returns>False if the call was refused.</returns>
    public async Task<bool> TryCallAsync(string key, Func<IGeneratedGrain, Task> call)
    {
        var isBlocked = model.Blocked.Contains(key);
        try
        {
            await call(Client.GetGrain(Tester, key));
        }
        catch (PbftMigrationPendingException) when (isBlocked || MayHavePagesLeft(key))
        {
            occurred.Add(isBlocked ? Occurrence.CallRefusedAfterFailedMigration : Occurrence.CallRefusedBetweenPages);
            return false;
        }

        Assert.False(isBlocked, $"The grain {key} has answered, although its migration fails.");
        return true;
    }

    /// <summary>Runs the scheduled work, and then compares all answers.</summary>
    public async Task SettleAsync()
    {
        try
        {
            Tester.RunScheduledWork();
        }
        catch (PbftOperationException failure) when (model.Blocked.Count > 0 && failure.Message.Contains("is broken"))
        {
            occurred.Add(Occurrence.FailedMigrationReported);
        }

        IsSettled = true;
        if (model.Expire(Tester.Time) > 0)
            occurred.Add(Occurrence.EntryExpired);
        if (model.History.Exists(call => call.HasExpired(call.Days, Tester.Time)))
            occurred.Add(Occurrence.EntryOutlivedItsFirstRetention);

        Compare("The failed migrations", model.Blocked.Order(), await GetFailedAsync());
        await CompareIndexesAsync();
        foreach (var key in Keys)
        {
            await CompareValuesAsync(key);
            if (Version.HistoryDays is not null)
                await CompareHistoryAsync(key);
        }
    }

    public Task CompareValuesAsync(string key)
    {
        return TryCallAsync(key, async grain =>
            Compare($"The values of {key}", Print(model.Read(key)), Print(await grain.Read()))
        );

        static IEnumerable<string> Print(Dictionary<int, long[]> grain) =>
            grain
                .OrderBy(static member => member.Key)
                .Select(static member => $"{member.Key}=[{string.Join(',', member.Value)}]");
    }

    /// <summary>After an upgrade, an index may say that it is not ready. It must never give a wrong answer.</summary>
    public async Task CompareIndexesAsync()
    {
        try
        {
            foreach (var index in Version.Indexes)
                await CompareIndexAsync(index);
        }
        catch (PbftIndexNotReadyException) when (!IsSettled)
        {
            occurred.Add(Occurrence.IndexNotReady);
        }
    }

    private async Task CompareIndexAsync(GrainIndex index)
    {
        // A grain whose migration was corrected may be left out too, until the scan has tried it again.
        var leftOut = model.Blocked.Union(IsSettled ? [] : await GetFailedAsync()).ToArray();
        var listed = model.List(index).ExceptBy(leftOut, static entry => entry.Key).ToArray();
        await CompareAsync(index.Name, ValueRange.All, listed);
        foreach (var same in listed.GroupBy(static entry => entry.Value))
            await CompareAsync($"{index.Name} at {same.Key}", ValueRange.Of(same.Key), same);

        async Task CompareAsync(string name, ValueRange range, IEnumerable<(long Value, string Key)> expected)
        {
            if (leftOut is not [])
                await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => Client.FindAsync(Tester, index.Name, range));
            var page = await Client.FindAsync(Tester, index.Name, leftOut is [] ? range : range.AllowIncomplete());
            Compare(
                $"The index {name}",
                [.. expected.Select(static entry => entry.Key), $"without {leftOut.Length}"],
                [.. page.Keys, $"without {page.Unindexed}"]
            );
        }
    }

    /// <summary>Lists the grains whose migration is reported as failed. The number 0 stands for a purge.</summary>
    private async Task<IEnumerable<string>> GetFailedAsync() =>
        from failure in (await Client.GetMigrationStatusAsync(Tester)).Failures
        where failure.Migration > 0
        select failure.Key;

    private bool MayHavePagesLeft(string key) =>
        !IsSettled && model.Grains.ContainsKey(key) && Version.Migrations.Exists(static migration => migration.IsPaged);

    /// <summary>Each unique value must be in the entry of the call that wrote it, and in no other caller's, until its member is removed.</summary>
    private async Task CompareHistoryAsync(string key)
    {
        var page = await Client.GetHistoryAsync(Tester, key);
        var ofCallers = page.Entries.Where(static entry => entry.Caller is not null).ToArray();
        Compare(
            $"The changes of {key} by calls that changed nothing",
            [],
            from entry in ofCallers
            where model.IdleCalls.Contains(entry.Time)
            from change in entry.Changes!
            select $"{change.Name}={change.Value}@{entry.Time:s}"
        );
        var kept = model.History.FindAll(call => call.Key == key && Version.Find(call.Member.Id) is not null);
        // The value of a renamed member shows only if the member has kept its name in JSON.
        var optional = kept.FindAll(call =>
            call.PrecedesRemoval && Version.Find(call.Member.Id)!.Name != call.Member.Name
        );
        Compare(
            $"The history of {key}",
            kept.Except(optional).Select(static call => $"{call.Value}@{call.Time:s}"),
            from entry in ofCallers
            from change in entry.Changes!
            from value in UniqueValue().Matches($"{change.Value}")
            where !optional.Exists(call => $"{call.Value}" == value.Value)
            select $"{value}@{entry.Time:s}"
        );
    }

    private static void Compare(string what, IEnumerable<string> expected, IEnumerable<string> actual)
    {
        if (!expected.SequenceEqual(actual))
            Assert.Fail($"{what}: expected ({string.Join(' ', expected)}), but got ({string.Join(' ', actual)})");
    }

    [GeneratedRegex(@"\d{7,}")]
    private static partial Regex UniqueValue();
}
