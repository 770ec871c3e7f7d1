using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Storage;
using static OrleansPbft.Storage.MemberStanding;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// A voting key may sign in an epoch only while that epoch's journal is in the same directory. These tests use the
/// files of member d.
/// </summary>
public sealed class MemberDirectoryTests : IDisposable
{
    private static readonly ClusterFile Founded = Found();
    private static readonly ConfigurationChanges Renew = NewVotingKey("d", "d/new");
    private static readonly ClusterFile Renewed = Founded.Then(Renew);

    private SimulatedStorage _disk = new();
    private MemberDirectory? _directory;

    public MemberDirectoryTests() => MemberDirectory.Create(_disk, Key("d/voting"));

    public void Dispose() => _directory?.Dispose();

    [Fact]
    public void A_restart_keeps_key_journal_and_epoch()
    {
        Vote(Open(Founded));

        var again = Open(Renewed);

        Assert.Equal((Voting, 0), (again.Standing, again.Cluster.Current.Epoch));
        Assert.Equal(Key("d/voting").PublicKey, KeyOf(again));
        Assert.Equal([JournalRecordKind.Prepared], RecordsOf(again));
    }

    [Fact]
    public void A_directory_has_one_process_and_one_cluster()
    {
        Open(Founded);

        Assert.Throws<JournalInUseException>(() => MemberDirectory.Open(_disk, "d", Founded, Disk.Options()));
        Assert.Throws<JournalMismatchException>(() => Open(Found(service: "Counter")));
        Assert.Equal(Voting, Open(Founded).Standing);
    }

    [Theory]
    [InlineData("")]
    [InlineData("epoch-0/")]
    [InlineData("cluster.json")]
    [InlineData("voting.pem")]
    public void A_member_with_missing_files_refuses_to_start_until_they_are_restored(string lost)
    {
        Vote(Open(Founded));
        Dispose();
        var whole = _disk.Copy();
        foreach (var storage in new[] { _disk, MemberDirectory.JournalOf(_disk, 0) })
        {
            var prefix = storage == _disk ? "" : "epoch-0/";
            foreach (
                var name in storage.List().Where(name => (prefix + name).StartsWith(lost, StringComparison.Ordinal))
            )
                storage.Delete(name);
        }

        var operations = _disk.Operations;
        var refusal = Assert.Throws<JournalLostException>(() => Open(Founded));

        Assert.Contains($"{(lost == "" ? "voting.pem" : lost.TrimEnd('/'))} is missing", refusal.Message);
        Assert.Equal(operations, _disk.Operations);
        _disk = whole;
        Assert.Equal([JournalRecordKind.Prepared], RecordsOf(Open(Founded)));
    }

    [Fact]
    public void A_replacement_directory_votes_from_the_epoch_that_has_its_key()
    {
        MemberDirectory.Create(_disk = new(), Key("d/new"));

        Assert.Equal(Renewing, Open(Founded).Standing);
        var directory = Open(Founded);
        directory.Advance(Founded.After(1), state: null);
        Assert.Equal(Renewing, directory.Standing);
        directory.Advance(Founded.After(1).Then(Renew), state: null);

        Assert.Equal(Voting, directory.Standing);
        Assert.Empty(RecordsOf(directory));
        directory.Journal.DeleteAll();
        Assert.Throws<JournalLostException>(() => Open(Founded));
    }

    [Fact]
    public void Only_a_directory_without_a_key_can_replace_a_lost_directory()
    {
        var root = Directory.CreateTempSubdirectory("orleanspbft-member-");
        var storage = new DirectoryStorage(Path.Combine(root.FullName, "journal"));
        Assert.Throws<JournalLostException>(() => MemberDirectory.Open(storage, "d", Founded, Disk.Options()));
        Assert.Empty(root.GetFileSystemInfos());

        MemberDirectory.RequireEmpty(storage);
        new BootstrapMarker(storage).Create(); // all that a crash in Create leaves
        MemberDirectory.RequireEmpty(storage);
        MemberDirectory.Create(storage, Key("d/new"));
        Assert.Contains("from an earlier attempt", Refusal());
        using (var directory = MemberDirectory.Open(storage, "d", Founded, Disk.Options()))
        {
            Assert.Contains("from an earlier attempt", Refusal());
            directory.Advance(Renewed, state: null); // the first attempt takes effect after all
            Assert.Equal(Voting, directory.Standing);
        }

        Assert.Contains("has a journal", Refusal());
        root.Delete(recursive: true);

        string Refusal() =>
            Assert.Throws<JournalMismatchException>(() => MemberDirectory.RequireEmpty(storage)).Message;
    }

    [Fact]
    public void A_prepared_key_waits_for_its_epoch_and_then_erases_the_old_key()
    {
        Open(Founded).PrepareNextKey().Dispose();
        var directory = Open(Founded, newKey: "d/unused");
        using var next = directory.PrepareNextKey();
        Assert.Equal((Key("d/voting").PublicKey, Key("d/new").PublicKey), (KeyOf(directory), next.PublicKey));

        directory.Advance(Renewed, Founded.FinalState(Renew));

        Assert.Equal((Voting, next.PublicKey), (directory.Standing, KeyOf(directory)));
        AssertErased("d/voting");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_removed_or_superseded_member_erases_its_keys_and_creates_no_new_key(bool isRemoved)
    {
        var directory = Open(Founded, newKey: "d/prepared");
        directory.PrepareNextKey().Dispose();
        var standing = isRemoved ? Removed : Superseded;

        directory.Advance(isRemoved ? Founded.Then(Founded.Current.ToMembers("a", "b", "c", "e")) : Renewed, null);

        Assert.Equal(standing, directory.Standing);
        Assert.Equal(standing, Open(Founded).Standing);
        Assert.All(["d/voting", "d/prepared", "d/new"], AssertErased);
    }

    [Fact]
    public void A_new_member_votes_from_the_epoch_that_adds_it()
    {
        var others = Found(["a", "b", "c", "e"]);
        Assert.Equal(Joining, Open(others).Standing);
        var directory = Open(others);
        Assert.Equal(Joining, directory.Standing);

        directory.Advance(others.Then(others.Current.ToMembers("a", "b", "c", "d")), state: null);

        Assert.Equal((Voting, Key("d/voting").PublicKey), (directory.Standing, KeyOf(directory)));
    }

    [Fact]
    public void No_epoch_is_entered_twice()
    {
        var directory = Open(Founded);
        directory.Advance(Founded.After(1), state: null);
        Vote(directory);

        Assert.ThrowsAny<Exception>(() => directory.Advance(Founded.After(1), state: null));

        Assert.Equal([JournalRecordKind.Prepared], RecordsOf(directory));
    }

    /// <summary>
    /// If a member has missed an epoch, its last state is not the state at which the newest epoch starts.
    /// </summary>
    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void The_old_journal_is_deleted_only_when_the_new_one_has_a_state(int missed, bool hasState)
    {
        var changes = NewVotingKey("a", "a/2");
        var directory = Open(Founded);

        directory.Advance(Founded.Then(changes).After(missed), Founded.FinalState(changes));

        Assert.Equal(hasState, RecordsOf(directory).Contains(JournalRecordKind.StableState));
        Assert.Equal(hasState, directory.DeleteOldJournals(hasState));
        Assert.Equal(hasState, MemberDirectory.JournalOf(_disk, 0).List().Count == 0);
    }

    [Theory]
    [InlineData("cluster.json")]
    [InlineData("voting.pem")]
    public void A_damaged_file_is_named(string name)
    {
        Open(Founded);
        _disk.Damage(name, static bytes => bytes[..^40]);

        var failure = Assert.Throws<JournalDamagedException>(() => Open(Founded));

        Assert.Contains(name, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void After_a_crash_at_any_point_a_member_has_the_key_and_the_journal_of_one_epoch()
    {
        var directory = Open(Founded);
        Vote(directory);
        directory.PrepareNextKey().Dispose();

        CrashEverywhere(
            () =>
            {
                var moving = Open(Founded);
                moving.Advance(Renewed, Founded.FinalState(Renew));
                moving.DeleteOldJournals(hasState: true);
            },
            static after =>
            {
                var isNew = after.Cluster.Current.Epoch == 1;
                Assert.Equal((Voting, Key(isNew ? "d/new" : "d/voting").PublicKey), (after.Standing, KeyOf(after)));
                Assert.Equal([isNew ? JournalRecordKind.StableState : JournalRecordKind.Prepared], RecordsOf(after));
                if (!isNew)
                    after.Advance(Renewed, Founded.FinalState(Renew));
                Assert.Equal((Voting, Key("d/new").PublicKey), (after.Standing, KeyOf(after)));
            }
        );
    }

    /// <summary>The test makes this build perform a format upgrade that only a newer release would perform.</summary>
    [Fact]
    public void After_a_crash_on_the_way_to_a_newer_format_the_directory_is_refused_and_untouched()
    {
        var raise = Changes((Setting.FormatVersion, $"{FormatVersions.Newest + 1}"));
        var (newer, state) = (Founded.Then(raise), Founded.FinalState(raise));
        Vote(Open(Founded));
        var (start, refusals) = (_disk, 0);

        for (var (operations, hasCrashed) = (1, true); hasCrashed; operations++)
        {
            _disk = start.Copy();
            var moving = Open(Founded);
            _disk.CrashAt = _disk.Operations + operations;
            hasCrashed = Record.Exception(() => moving.Advance(newer, state)) is not null;
            _disk = _disk.AfterCrash(new((ulong)operations), CrashOutcome.Killed);
            if (hasCrashed && !_disk.List().Contains("cluster.next.json"))
                continue;
            var before = _disk.Operations;

            var refusal = Assert.Throws<JournalMismatchException>(() => Open(Founded));

            Assert.Contains("is newer than this build", refusal.Message, StringComparison.Ordinal);
            Assert.Equal(before, _disk.Operations);
            refusals++;
        }

        Assert.True(refusals > 5);
    }

    [Fact]
    public void A_crash_during_the_first_start_loses_no_key() =>
        CrashEverywhere(() => Open(Founded), static after => Assert.Equal(Voting, after.Standing));

    [Fact]
    public void A_crash_while_a_key_is_retired_never_revives_it_when_the_cluster_file_is_lost_too()
    {
        Vote(Open(Founded));

        CrashEverywhere(
            () => Open(Founded).Advance(Renewed, state: null),
            static after => Assert.NotEqual(Voting, after.Standing),
            lostFile: "cluster.json"
        );
    }

    private static PublicKey KeyOf(MemberDirectory directory)
    {
        using var key = directory.LoadVotingKey();
        return key.PublicKey;
    }

    private static JournalRecordKind[] RecordsOf(MemberDirectory directory) =>
        [
            .. JournalDirectory
                .ReadOnly(directory.Journal, new(directory.State))!
                .Value.Records.Select(static record => record.Kind),
        ];

    private static void Vote(MemberDirectory directory)
    {
        var epoch = directory.Cluster.Current.Membership.Id;
        using var journal = JournalDirectory.Acquire(directory.Journal, epoch, new(3), Disk.Options());
        journal.Open().Journal.Save(Make.Prepared(directory.Cluster.Start.Sequence.Value + 1));
    }

    private MemberDirectory Open(ClusterFile known, string newKey = "d/new")
    {
        Dispose();
        return _directory = MemberDirectory.Open(_disk, "d", known, Disk.Options(), createKey: () => NewKey(newKey));
    }

    /// <summary>Cuts the power before each operation of <paramref name="act"/>, and checks the next start.</summary>
    private void CrashEverywhere(Action act, Action<MemberDirectory> check, string? lostFile = null)
    {
        var start = _disk;
        for (var operations = 1; ; operations++)
        {
            var disk = _disk = start.Copy();
            disk.CrashAt = disk.Operations + operations;
            if (Record.Exception(act) is not { } crash)
            {
                Assert.True(operations > 5);
                return;
            }

            Assert.True(
                crash is SimulatedCrashException || crash.InnerException is SimulatedCrashException,
                $"{crash}"
            );
            foreach (var outcome in Enum.GetValues<CrashOutcome>())
            {
                _disk = disk.AfterCrash(new((ulong)operations), outcome);
                if (lostFile is not null)
                    _disk.Delete(lostFile);
                if (lostFile is null || Record.Exception(() => Open(Founded)) is not JournalLostException)
                    check(Open(Founded, newKey: "d/after"));
            }
        }
    }

    private void AssertErased(string key) =>
        Assert.DoesNotContain(_disk.List(), name => _disk.ReadText(name) == Key(key).ToPem());
}
