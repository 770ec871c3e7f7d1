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
        next.Tester.Import(Tester.Export());
        return next;
    }

    /// <summary>Runs the scheduled work, and then compares all answers.</summary>
    public async Task SettleAsync()
    {
        Tester.RunReminders();
        IsSettled = true;
        if (model.Expire(Tester.Time) > 0)
            occurred.Add(Occurrence.EntryExpired);
        if (model.History.Exists(call => call.HasExpired(call.Days, Tester.Time)))
            occurred.Add(Occurrence.EntryOutlivedItsFirstRetention);

        await CompareIndexesAsync();
        foreach (var key in Keys)
        {
            await CompareValuesAsync(key);
            if (Version.HistoryDays is not null)
                await CompareHistoryAsync(key);
        }
    }

    public async Task CompareValuesAsync(string key)
    {
        Compare($"The values of {key}", Print(model.Read(key)), Print(await Client.GetGrain(Tester, key).Read()));

        static IEnumerable<string> Print(Dictionary<int, long[]> grain) =>
            grain
                .OrderBy(static member => member.Key)
                .Select(static member => $"{member.Key}=[{string.Join(',', member.Value)}]");
    }

    /// <summary>An index may say that it is not ready after an upgrade, but must never give a wrong answer.</summary>
    public async Task CompareIndexesAsync()
    {
        foreach (var index in Version.Indexes)
        {
            try
            {
                var listed = model.List(index).ToArray();
                await CompareAsync($"The index {index.Name}", ValueRange.All, listed);
                foreach (var same in listed.GroupBy(static entry => entry.Value))
                    await CompareAsync($"The index {index.Name} at {same.Key}", ValueRange.Of(same.Key), same);
            }
            catch (PbftIndexNotReadyException) when (!IsSettled)
            {
                occurred.Add(Occurrence.IndexNotReady);
            }

            async Task CompareAsync(string what, ValueRange range, IEnumerable<(long Value, string Key)> expected) =>
                Compare(
                    what,
                    expected.Select(static entry => entry.Key),
                    (await Client.FindAsync(Tester, index.Name, range)).Keys
                );
        }
    }

    /// <summary>Each unique value must be in the entry of the call that wrote it, and in no other caller's.</summary>
    private async Task CompareHistoryAsync(string key)
    {
        var page = await Client.GetHistoryAsync(Tester, key);
        Compare(
            $"The history of {key}",
            model.History.Where(call => call.Key == key).Select(static call => $"{call.Value}@{call.Time:s}"),
            from entry in page.Entries
            where entry.Caller is not null
            from change in entry.Changes!
            from value in UniqueValue().Matches($"{change.Value}")
            select $"{value}@{entry.Time:s}"
        );
    }

    private static void Compare(string what, IEnumerable<string> expected, IEnumerable<string> actual)
    {
        if (!expected.SequenceEqual(actual))
            Assert.Fail($"{what}: expected {string.Join(' ', expected)}, but got {string.Join(' ', actual)}");
    }

    [GeneratedRegex(@"\d{7,}")]
    private static partial Regex UniqueValue();
}
