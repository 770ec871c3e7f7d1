using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The check of an upgrade lists what goes, and nothing goes without consent.</summary>
public sealed class RemovalTests
{
    [Alias("Badge")]
    public interface IBadge : IReplicatedGrain, IGrainWithStringKey
    {
        Task Issue(string text);
    }

    [Fact]
    public void The_check_counts_what_goes_and_lists_the_migrations_and_fills()
    {
        var old = Issue(typeof(First.Badge), ("a", ""), ("b", "flu"), ("c", "gout"));

        var preview = Preview(old, typeof(Migrated.Badge));

        Assert.Empty(preview.Losses);
        Assert.Equal(
            [
                "event:Badge.BadgeIssued hides 3 values, such as in Badge/a.",
                "field:Badge.0 (diagnosis) deletes 2 values, such as in Badge/b. The migration 1 (Badge.Convert) reads it first.",
                "field:Badge.1 (visits) deletes 0 values. No migration reads it.",
                "member:Badge.Visit.reason deletes 2 values, such as in Badge/b. No migration reads it.",
                "state:Badge.notes deletes 3 values, such as in Badge/a. No migration reads it.",
            ],
            preview.Removals.Select(static removal => $"{removal}")
        );
        Assert.Equal(
            [
                "Queries of the index Badge.IsIll fail until the grains of Badge are migrated.",
                "The migration 1 (Badge.Convert) runs for 3 grains. This check has not run it.",
                "The replicas fill the index Badge.IsIll with 3 grains. Until then, its queries fail.",
            ],
            preview.Work.Order()
        );
    }

    [Fact]
    public void No_call_makes_the_list_grow_and_a_recorded_retirement_leaves_it()
    {
        var called = Issue(typeof(First.Badge), ("a", "flu"));
        var names = NamesOf(Preview(new(typeof(First.Badge)), typeof(Migrated.Badge)));
        Assert.Equal(names, NamesOf(Preview(called, typeof(Migrated.Badge))));
        var next = new ReplicatedGrainTester(typeof(Migrated.Badge));

        var refusal = Assert.Throws<InvalidDataException>(() => next.Import(called.ExportRows(), names[1..]));
        next.Import(called.ExportRows(), [.. names, "hide-past:field:Badge.0"]);

        Assert.StartsWith($"These removals need consent:\n  * {names[0]} ", refusal.Message);
        Assert.Empty(Preview(next, typeof(Migrated.Badge)).Removals);
    }

    [Fact]
    public void A_retired_member_of_an_event_is_listed()
    {
        var old = Issue(typeof(First.Badge), ("a", ""), ("b", "flu"));
        var lines = old.ExportRows()
            .Replace("retired size", "member size type=int32", StringComparison.Ordinal)
            .Replace("\"length\"", "\"size\"", StringComparison.Ordinal);

        var refusal = Assert.Throws<InvalidDataException>(() => old.Import(lines));

        Assert.Contains("message:Badge.BadgeIssued.size hides 1 value, such as in Badge/b.", refusal.Message);
    }

    [Theory]
    [InlineData(typeof(Kept.Badge), "never")]
    [InlineData(typeof(Monthly.Badge), "30 days")]
    public void A_shorter_retention_applies_only_with_consent(Type first, string earlier)
    {
        var old = new ExecutedGrains(replicas: 1, new ServiceCollection(), first);
        old.Call(ExecutedGrains.CallOf<Plain.Badge>("Issue", "flu"));
        var unapproved = old.UpgradeTo([], typeof(Daily.Badge));
        Assert.Equal(
            $"retention:Badge.1 deletes the entries of histories after 1 day instead of {earlier}. That applies to 1 stored row, such as in Badge/a.",
            $"{Assert.Single(unapproved.Service.Preview(old.Service.State).Removals)}"
        );

        unapproved.Wait(TimeSpan.FromDays(2));
        unapproved.Poll();
        Assert.Equal(0, ExpiredIn(unapproved));
        unapproved.Wait(TimeSpan.FromDays(1));
        Assert.Equal(0, unapproved.RunScheduled());
        var approved = unapproved.UpgradeTo(["retention:Badge.1"], typeof(Daily.Badge));
        approved.RunScheduled();

        Assert.Equal(1, ExpiredIn(approved));
        Assert.Empty(approved.UpgradeTo([], first).Service.Preview(approved.Service.State).Removals);

        static long ExpiredIn(ExecutedGrains grains) =>
            new HistoryStore(grains.Service.Values, new("Badge", "a")).Header.Expired;
    }

    [Fact]
    public void A_later_type_waits_for_the_deletion_and_inherits_nothing()
    {
        var old = Issue(typeof(Monthly.Badge), ("a", "flu"));
        var removed = Assert.Single(Preview(old, typeof(Dossier)).Removals);
        Assert.StartsWith("type:Badge deletes 1 grain, such as in Badge/a, ", $"{removed}");
        Assert.Contains("1 row of ~history/", removed.Description);
        Assert.Contains("not all deleted yet", Assert.Single(Preview(old, typeof(Daily.Badge), removed.Name).Losses));

        var hidden = new ReplicatedGrainService(ClassesOf(typeof(Dossier)))
        {
            Options = new() { Cluster = new(4) },
            Removals = new([removed.Name]),
        };
        hidden.Restore(new TestReplica(ClassesOf(typeof(Dossier))).Parse(old.ExportRows()));
        hidden.Apply(GrainCall.WhoAmI.Encode(), new(new(1), new(1), new(9), 0, 0, FormatVersions.Newest));
        Assert.Contains(
            "not all deleted yet",
            Assert.Single(
                UpgradeCheck.FindLosses(ClassesOf(typeof(Daily.Badge)), hidden.State, new() { Cluster = new(4) })
            )
        );

        var without = new ReplicatedGrainTester(typeof(Dossier));
        without.Import(old.ExportRows(), removed.Name);
        without.RunScheduledWork();

        Assert.Contains(
            RemovalTimes.Key,
            Assert.Single(without.ExportRows().Split('\n'), static line => line.Contains("Badge"))
        );
        Assert.Equal([], Preview(without, typeof(Daily.Badge), removed.Name).Losses);
    }

    [Theory]
    [InlineData(typeof(Dossier), "type:Badge", "there is no grain Badge")]
    [InlineData(typeof(Second.Badge), "field:Badge.0 member:Badge.Visit.reason state:Badge.notes", "--allow-removal")]
    public void An_import_needs_the_flag(Type grain, string names, string refusal)
    {
        var file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, Issue(typeof(First.Badge), ("a", "flu")).ExportRows());
            var import = ImportTests.CreateImport([grain]);
            import.AllowsRemovals = true;

            var imported = ImportTests.Export(import.Run(file).State);

            Assert.Equal(names.Split(' '), import.Removals.Select(static removal => removal.Name));
            Assert.Equal(grain != typeof(Dossier), imported.Contains("Badge", StringComparison.Ordinal));
            Assert.Contains(
                refusal,
                Assert.Throws<InvalidDataException>(() => ImportTests.CreateImport([grain]).Run(file)).Message
            );
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static GrainClasses ClassesOf(Type grain) => new([grain], new ServiceCollection().BuildServiceProvider());

    private static string[] NamesOf(UpgradePreview preview) => [.. preview.Removals.Select(static one => one.Name)];

    private static UpgradePreview Preview(ReplicatedGrainTester old, Type grain, params string[] approved)
    {
        var classes = ClassesOf(grain);
        return UpgradeCheck.Preview(
            classes,
            new TestReplica(classes).Parse(old.ExportRows()),
            new() { Cluster = new(4) },
            new(approved)
        );
    }

    private static ReplicatedGrainTester Issue(Type grain, params (string Key, string Text)[] badges)
    {
        var tester = new ReplicatedGrainTester(grain);
        foreach (var (key, text) in badges)
            tester.Run(ExecutedGrains.CallOf<Plain.Badge>("Issue", text) with { Key = key }, isReadOnly: false);
        return tester;
    }

    public static class First
    {
        [Retired("size")]
        public sealed record BadgeIssued(int Length = 0);

        public sealed record Visit(int Number, string Reason);

        public sealed class Badge(
            [FromKeyedServices("notes")] IReplicatedList<string> notes,
            [FromKeyedServices("log")] IReplicatedList<Visit> log
        ) : ReplicatedGrain, IBadge
        {
            [Id(0)]
            public string? Diagnosis { get; private set; }

            [Id(1)]
            public int Visits { get; set; }

            public Task Issue(string text)
            {
                notes.Add(Diagnosis = text);
                log.Add(new(log.Count, text));
                Publish(new BadgeIssued(text.Length));
                return Task.CompletedTask;
            }
        }
    }

    public static class Second
    {
        [Retired("Reason")]
        public sealed record Visit(int Number);

        [Retired(0), RetiredState("notes")]
        public sealed class Badge([FromKeyedServices("log")] IReplicatedList<Visit> log) : ReplicatedGrain, IBadge
        {
            [Id(1)]
            public int Visits { get; set; }

            public Task Issue(string text) => Task.FromResult(Visits = log.Count);
        }
    }

    public static class Migrated
    {
        [Retired(0), Retired(1), RetiredState("notes"), RetiredEvent("BadgeIssued")]
        public sealed class Badge([FromKeyedServices("log")] IReplicatedList<Second.Visit> log)
            : ReplicatedGrain,
                IBadge
        {
            [Id(2), Indexed]
            public bool IsIll { get; private set; }

            public Task Issue(string text) => Task.FromResult(log.Count);

            [Migration(1)]
            public void Convert([FromField(0)] string? diagnosis) => IsIll = diagnosis is not "";
        }
    }

    public static class Plain
    {
        public sealed class Badge : BadgeBase;
    }

    public static class Kept
    {
        [KeepHistory]
        public sealed class Badge : BadgeBase;
    }

    public static class Monthly
    {
        [KeepHistory(Days = 30)]
        public sealed class Badge : BadgeBase;
    }

    public static class Daily
    {
        [KeepHistory(Days = 1)]
        public sealed class Badge : BadgeBase;
    }

    public abstract class BadgeBase : ReplicatedGrain, IBadge
    {
        public string? Text { get; private set; }

        public Task Issue(string text) => Task.FromResult(Text = text);
    }
}
