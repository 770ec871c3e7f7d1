using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What a history costs, and how it fares with upgrades, imports, its age limit and the quota.</summary>
public sealed class HistoryStorageTests
{
    public interface IGauge : IReplicatedGrain, IGrainWithStringKey
    {
        Task Raise();
    }

    [Fact]
    public void An_entry_takes_one_row_and_no_steps_and_a_class_without_a_history_writes_nothing()
    {
        var (plain, kept) = (Measure(typeof(PlainGauge)), Measure(typeof(KeptGauge)));

        Assert.Equal((1, 2), (plain.Rows, kept.Rows));
        Assert.Equal((plain.Steps, plain.Scanned), (kept.Steps, kept.Scanned));

        static (int Rows, int Steps, long Scanned) Measure(Type grain)
        {
            var service = Fill(grain, grains: 1, calls: 1);
            service.State.RowsScanned = 0;
            var tried = service.Apply(Raise("0").Encode(), default);
            return (tried.Changes.Length, ((List<GrainCallTrace>)tried.Trace!)[0].Steps, service.State.RowsScanned);
        }
    }

    [Fact]
    public void A_page_costs_the_same_among_more_grains_and_in_a_longer_history()
    {
        var read = GrainCall.ReadHistory("Gauge", "0", new() { After = 12, Limit = 10 }).Encode();

        Assert.Equal(
            Fill(typeof(KeptGauge), grains: 1, calls: 12).Query(read).Work,
            Fill(typeof(KeptGauge), grains: 10, calls: 100).Query(read).Work
        );
    }

    [Fact]
    public async Task Readers_see_where_an_upgrade_had_turned_the_history_off()
    {
        var grains = new ReplicatedGrainTester(typeof(PlainGauge));
        grains.Run(Raise(), isReadOnly: false);
        Assert.Contains(
            "[KeepHistory]",
            (await Assert.ThrowsAsync<PbftOperationException>(() => ReadAsync(grains))).Message,
            StringComparison.Ordinal
        );

        List<bool> gaps = [];
        foreach (var version in new[] { typeof(KeptGauge), typeof(KeptGauge), typeof(PlainGauge), typeof(KeptGauge) })
        {
            grains = Start(version, grains.ExportRows());
            gaps.Add((await ReadAsync(grains)).EndsWithGap);
            grains.Run(Raise(), isReadOnly: false);
        }

        Assert.Equal([true, false, true, true], gaps);
        Assert.Equal(
            ["5 FollowsGap", "3 None", "2 FollowsGap"],
            (await ReadAsync(grains)).Entries.Select(static entry => $"{entry.Changes![0].Value} {entry.Notes}")
        );
    }

    [Fact]
    public void Entries_expire_although_nobody_calls_their_grain()
    {
        var grains = new ExecutedGrains(replicas: 3, new ServiceCollection(), typeof(ExpiringGauge));
        grains.Submit(ExecutedGrains.Authority, Enumerable.Repeat(Raise().Encode(), 500));
        grains.Wait(TimeSpan.FromDays(1));
        grains.Call(Raise());
        grains.Poll();
        Assert.Equal(0, Read().ExpiredThrough);

        grains.RestartFirst();
        grains.Wait(TimeSpan.FromHours(1));
        Assert.Equal(2, grains.RunScheduled());
        Assert.True(Read() is { ExpiredThrough: 500, ErasedThrough: 0, Entries: [{ Number: 501 }] });

        foreach (var last in new[] { 501, 502 })
        {
            grains.Wait(TimeSpan.FromHours(25));
            grains.RunScheduled();
            Assert.Equal(last, Read().ExpiredThrough);
            Assert.Empty(grains.Service.Values.Keys(HistoryStore.Prefix));
            grains.Call(Raise());
        }

        GrainHistoryPage Read() => new HistoryStore(grains.Service.Values, new("Gauge", "a")).Read(new());
    }

    [Theory]
    [InlineData(typeof(ExpiringGauge), typeof(LastingGauge), 10)]
    [InlineData(typeof(ExpiringGauge), typeof(KeptGauge), null)]
    [InlineData(typeof(LastingGauge), typeof(ExpiringGauge), 1)]
    [InlineData(typeof(KeptGauge), typeof(LastingGauge), 10)]
    [InlineData(typeof(LastingGauge), typeof(PlainGauge), 10)]
    public async Task A_new_retention_applies_to_the_entries_of_a_grain_that_nobody_calls(
        Type first,
        Type second,
        int? days
    )
    {
        var old = new ReplicatedGrainTester(first);
        old.Run(Raise(), isReadOnly: false);
        var grains = Start(second, old.ExportRows());

        grains.Time += TimeSpan.FromDays(days ?? KeepHistoryAttribute.MaxDays);
        grains.RunScheduledWork();
        Assert.Single((await ReadAsync(grains)).Entries);

        grains.Time += TimeSpan.FromHours(1);
        grains.RunScheduledWork();
        Assert.Equal(days is null ? 0 : 1, (await ReadAsync(grains)).ExpiredThrough);
    }

    [Theory]
    [InlineData(typeof(LastingGauge), 241)]
    [InlineData(typeof(ExpiringGauge), 0)]
    public void A_silo_with_another_retention_polls_at_once(Type version, int hours)
    {
        var clock = new WorkClock();
        var service = new ReplicatedGrainService(new([version], new ServiceCollection().BuildServiceProvider()), clock)
        {
            Options = new() { Cluster = new(4) },
            Removals = Services.RemovalConsent.All,
        };

        Assert.True(service.Restore(Fill(typeof(LastingGauge), grains: 1, calls: 1).State));

        Assert.Equal(hours * TimeSpan.MicrosecondsPerHour, clock.Next.Due.Microseconds);
    }

    [Fact]
    public async Task An_erasure_leaves_the_sweeper_only_the_row_of_the_entry_that_follows()
    {
        var grains = new ReplicatedGrainTester(typeof(Dossier));
        await grains.GetGrain<IDossier>("a").Rename("secret");
        grains.Time += TimeSpan.FromDays(1);

        await grains.GetGrain<IDossier>("a").Close(deletes: true, erases: true);

        Assert.Single(grains.ExportRows().Split('\n'), static line =>
            line.Contains(HistorySweeper.Prefix, StringComparison.Ordinal)
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_import_keeps_the_entries_and_their_age_limit(bool isOfRc3)
    {
        var lines = ExportGauge();
        if (isOfRc3)
        {
            lines = lines
                .Replace("[2,0,0,1]", "[2,0,0,1,1,1767358800000000]", StringComparison.Ordinal)
                .Replace(",\"days\":1", "", StringComparison.Ordinal)
                .Replace(
                    "~history-due/Gauge/00490908/",
                    "~history-due/0001767358800000000/Gauge/",
                    StringComparison.Ordinal
                );
            Assert.Equal(2, lines.AsSpan().Count("1767358800000000"));
            Assert.DoesNotContain("days", lines, StringComparison.Ordinal);
        }

        var grains = Start(typeof(ExpiringGauge), Import(typeof(ExpiringGauge), lines));
        Assert.True(
            await ReadAsync(grains)
                is { EndsWithGap: false, Entries: [{ Number: 2 }, { Number: 1, Changes: [{ Name: "level" }] }] }
        );

        grains.Time += TimeSpan.FromDays(2);
        grains.RunScheduledWork();

        Assert.Empty((await ReadAsync(grains)).Entries);
    }

    [Fact]
    public async Task An_import_does_not_revive_entries_that_were_erased_but_not_yet_purged()
    {
        var grains = new ReplicatedGrainTester(typeof(Dossier));
        await grains.GetGrain<IDossier>("a").Rename("secret");
        await grains.GetGrain<IDossier>("a").Close(deletes: true, erases: true);
        Assert.Contains("secret", grains.ExportRows(), StringComparison.Ordinal);

        grains = Start(typeof(Dossier), Import(typeof(Dossier), grains.ExportRows()));
        grains.RunScheduledWork();

        Assert.DoesNotContain("secret", grains.ExportRows(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("[2,0,0,", "[3,0,0,", "entry 3 is missing")]
    [InlineData("[2,0,0,", "[1,0,0,", "counts no such entry")]
    [InlineData("[2,0,0,", "[2,0,-1,", "out of range")]
    [InlineData("\"days\":1", "\"days\":36501", "out of range")]
    [InlineData("]],[],", "]],[null],", "lists of changes and events")]
    [InlineData("\"json\":[1", "\"json\":[-1", "valid time")]
    [InlineData("\"Raise\"", "null", "method")]
    [InlineData("\",1,0,\"Raise\"", "0\",1,0,\"Raise\"", "cluster id")]
    [InlineData("[2,0,0,", "[2,0,", "[last, erased, expired, period]")]
    [InlineData("\"grain\":\"Gauge\"", "\"grain\":7", "cannot be read")]
    public void An_import_refuses_a_damaged_history(string sound, string damaged, string reason)
    {
        var lines = ExportGauge().Replace(sound, damaged, StringComparison.Ordinal);

        Assert.Contains(
            reason,
            Assert.Throws<InvalidDataException>(() => Import(typeof(ExpiringGauge), lines)).Message,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void A_full_state_accepts_a_history_entry_only_for_a_deletion(bool deletes, bool erases)
    {
        var service = Fill(typeof(Dossier), grains: 0, calls: 0);
        var full = new OperationContext
        {
            FormatVersion = FormatVersions.Newest,
            IsStateFull = true,
            Sequence = new(2),
        };
        service.Apply(Call(nameof(IDossier.Rename), "one"), new() { Sequence = new(1) });

        Assert.Throws<OperationRejectedException>(() => service.Apply(Call(nameof(IDossier.Replace), "two"), full));
        service.Apply(Call(nameof(IDossier.Close), deletes, erases), full);

        Assert.Equal(2, new HistoryStore(service.Values, new("Dossier", "a")).Header.Last);

        static byte[] Call(string method, params object[] arguments) =>
            ExecutedGrains.CallOf<Dossier>(method, arguments).Encode();
    }

    private static GrainCall Raise(string key = "a") => new("Gauge", key, nameof(IGauge.Raise), []);

    private static Task<GrainHistoryPage> ReadAsync(IPbftClient client) =>
        client.GetHistoryAsync<IGauge>("a", cancellationToken: TestContext.Current.CancellationToken);

    private static ReplicatedGrainService Fill(Type grain, int grains, int calls)
    {
        var service = new ReplicatedGrainService(new([grain], new ServiceCollection().BuildServiceProvider()))
        {
            Options = new() { Cluster = new(4) },
        };
        for (var i = 0; i < grains * calls; i++)
            service.Apply(Raise($"{i % grains}").Encode(), default);
        return service;
    }

    private static ReplicatedGrainTester Start(Type version, string lines)
    {
        var grains = new ReplicatedGrainTester(version);
        grains.Import(lines, "*");
        return grains;
    }

    private static string ExportGauge()
    {
        var grains = new ReplicatedGrainTester(typeof(ExpiringGauge));
        grains.Run(Raise(), isReadOnly: false);
        grains.Run(Raise(), isReadOnly: false);
        return grains.ExportRows();
    }

    internal static string Import(Type grain, string lines)
    {
        var path = Path.GetTempFileName();
        try
        {
            File.WriteAllText(path, lines);
            return ImportTests.Export(ImportTests.ImportFile(path, [grain]));
        }
        finally
        {
            File.Delete(path);
        }
    }

    [AllowRead(GrainData.History | GrainData.State)]
    public abstract class GaugeBase : ReplicatedGrain, IGauge
    {
        private int _level;

        public Task Raise() => Task.FromResult(++_level);
    }

    private sealed class PlainGauge : GaugeBase;

    [KeepHistory]
    private sealed class KeptGauge : GaugeBase;

    [KeepHistory(Days = 1)]
    private sealed class ExpiringGauge : GaugeBase;

    [KeepHistory(Days = 10)]
    private sealed class LastingGauge : GaugeBase;
}
