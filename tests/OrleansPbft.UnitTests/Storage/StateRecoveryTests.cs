using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Services.Tests.Configuration;
using OrleansPbft.Simulator;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Storage.Tests;

/// <summary>A recovery finds the newest state that its sources lead to, and says what is lost.</summary>
/// <remarks>The cluster has executed 1 to 6, with a checkpoint at 4. Batch n puts the key n.</remarks>
public sealed partial class StateRecoveryTests : IDisposable
{
    private static readonly ClusterFile Founded = Found(
        options: new()
        {
            Cluster = new(4),
            CheckpointInterval = 4,
            LogWindow = 8,
        }
    );

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-recovery-");
    private readonly Dictionary<long, StateSnapshot> _states = [];
    private readonly Dictionary<long, PrePrepare> _proposals = [];
    private ReplicatedState _state = new(Founded.Current.Options, Founded.Id, ServicesOf(Founded.Current));
    private ClusterFile _file = Founded;
    private readonly List<string> _progress = [];
    private string _report = "";
    private long[]? _leftOut;

    public StateRecoveryTests()
    {
        for (var n = 1; n <= 6; n++)
            Execute(Put(n));
    }

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public void Journals_that_complete_each_other_give_the_clusters_state_and_stay_unchanged()
    {
        string[] journals = [Journal("a", Committed(1, 3)), Journal("b", Committed(4, 6))];
        var before = Contents();

        Assert.Equal(_states[6].Digest, Run(journals).Digest);

        AssertReported("No acknowledged call is lost");
        Assert.Equal(before, Contents());
    }

    [Fact]
    public void A_journal_continues_a_backup()
    {
        Assert.Equal(_states[6].Digest, Run([Journal("a", Committed(5, 6))], Backup(4)).Digest);

        AssertReported("The recovery starts from the saved state at n4");
        AssertReported("May be lost: calls that were acknowledged after n6");
    }

    [Fact]
    public void Each_step_shows_its_progress()
    {
        Run([Journal("a", Committed(5, 6))], Backup(4));

        Assert.Equal("reading the journals [                    ] 0 %", _progress[0]);
        Assert.Contains(_progress, static line => line.StartsWith("reading the state [#", StringComparison.Ordinal));
        Assert.Equal(
            [
                "executing the batches [##########          ] 50 %",
                "executing the batches [####################] 100 %",
                "",
            ],
            _progress[^3..]
        );
    }

    [Fact]
    public void A_backup_alone_needs_no_program() =>
        Assert.Equal(
            _states[4].Digest,
            Run([], Backup(4), services: static _ => throw new NotSupportedException()).Digest
        );

    [Fact]
    public void Nothing_is_executed_after_a_gap()
    {
        string[] journals = [Journal("a", Committed(1, 2)), Journal("b", Committed(4, 6))];

        Assert.Equal(_states[2].Digest, Run(journals).Digest);

        AssertReported("Lost: everything after n2. The cluster got at least as far as n6.");
        AssertRefused("neither a state nor a batch", () => Run(journals[1..]));
    }

    /// <summary>
    /// Other replicas may have committed and answered a prepared batch. A batch that was only proposed was never
    /// answered.
    /// </summary>
    [Fact]
    public void A_batch_that_was_prepared_in_the_latest_view_is_executed()
    {
        string[] journals =
        [
            Journal("a", [.. Committed(1, 4), .. RecordsOf(Propose(5, Put(50)))[..2]]),
            Journal("b", [.. RecordsOf(Propose(5, Put(5), view: 4))[..2], RecordsOf(_proposals[6])[0]]),
        ];

        Assert.Equal(_states[5].Digest, Run(journals).Digest);
        AssertReported("1 of these batches were only prepared");
        Assert.Equal(_states[5].Digest, Run([journals[1], journals[0]]).Digest);
        Assert.Equal(_states[4].Digest, Run(journals, until: 4).Digest);
        Assert.DoesNotContain("No acknowledged call is lost", _report, StringComparison.Ordinal);
    }

    [Fact]
    public void The_until_option_stops_early_even_before_a_newer_backup()
    {
        Assert.Equal(_states[3].Digest, Run([Journal("a", Committed(1, 6))], Backup(4), until: 3).Digest);

        AssertReported("Lost: everything after n3");
    }

    [Theory]
    [InlineData(2)] // the backup has its effect
    [InlineData(5)]
    public void A_skipped_batch_is_left_out_and_reported(long skipped)
    {
        string[] journals = [Journal("a", [.. Committed(1, 6), Stable(4)]), Journal("b", [])];

        var state = Run(journals, Backup(4), skipped: [skipped]);

        Assert.Equal((6, 5), (state.Sequence.Value, state.OpenTables()[1].Count));
        Assert.Null(state.OpenTables()[1].Get(System.Text.Encoding.UTF8.GetBytes($"{skipped}")));
        AssertReported($"requests of n{skipped}, which is skipped");
        Assert.DoesNotContain("No acknowledged call is lost", _report, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(-1, null)]
    [InlineData(0, null)]
    [InlineData(7, null)]
    [InlineData(6, 5L)]
    public void Skipping_a_number_that_no_batch_has_is_refused(long skipped, long? until) =>
        AssertRefused($"--skip {skipped} names no batch", () =>
            Run([Journal("a", Committed(1, 6))], Backup(4), skipped: [skipped], until: until)
        );

    [Fact]
    public void Journals_with_conflicting_commits_are_usable_only_up_to_the_conflict()
    {
        string[] journals = [Journal("a", Committed(1, 6)), Journal("b", RecordsOf(Propose(3, Put(30))))];

        AssertRefused("different batches at n3", () => Run(journals));
        Assert.Equal(_states[2].Digest, Run(journals, until: 2).Digest);
    }

    [Fact]
    public void A_program_that_executes_differently_is_noticed_at_a_checkpoint()
    {
        string[] journals = [Journal("a", [.. Committed(1, 6), Stable(4)])];

        AssertRefused("another state at n4 than the cluster certified", () => Run(journals, services: Other));
        AssertRefused("cannot read the state at n4", () => Run(journals, Backup(4), services: Other));

        static IReplicatedService[] Other(ClusterConfiguration epoch) =>
            [new Counter(), new ConfigurationService(epoch, null)];
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Recovery_continues_into_the_next_epoch(bool hasOldBatches)
    {
        Execute(EndOfEpoch());
        var old = hasOldBatches ? Journal("a", Committed(1, 7)) : null;
        var backup = hasOldBatches ? null : Backup(8);
        _file = ConfigurationUnderTest.After(_file, _states[8]);
        _state = new(_file.Current.Options, _file.Current.Membership.Id, ServicesOf(_file.Current));
        Assert.True(_state.Restore(_states[8]));
        Execute(Put(9));

        Assert.Equal(
            _states[9].Digest,
            Run([Journal("b", Committed(9, 9)), .. old is null ? [] : new[] { old }], backup).Digest
        );

        // The journal of the old epoch says nothing about the new one.
        AssertReported("and there are 1.");
    }

    [Fact]
    public void Journals_that_end_with_their_epoch_report_later_calls_as_possibly_lost()
    {
        Execute(EndOfEpoch());

        Run([Journal("a", Committed(1, 7)), Journal("b", Committed(1, 7))]);

        AssertReported("May be lost: all calls after n8");
    }

    [Fact]
    public void A_source_that_is_damaged_foreign_or_in_use_is_refused()
    {
        var (journal, backup) = (Journal("a", Committed(1, 6)), Backup(4));
        _file = Found();

        AssertRefused("One file is of the cluster", () => Run([journal, Journal("b", [])]));
        File.WriteAllBytes(backup, File.ReadAllBytes(backup)[..^10]);
        AssertRefused($"{backup} cannot be used", () => Run([journal], backup));
        using var silo = new DirectoryStorage(journal).TryLock(FileNames.Lock);
        AssertRefused($"{journal} cannot be used. Its silo still runs. Stop all silos first.", () => Run([journal]));
    }

    [Fact]
    public void A_folder_near_a_journal_directory_is_refused_with_the_right_path()
    {
        var journal = Journal("a", Committed(1, 6), folder: Path.Combine("a", ConfigFolder.Journals));
        var member = Path.GetDirectoryName(journal)!;
        _file.Save(Path.Combine(member, ConfigFolder.Cluster));

        AssertRefused($"Give {journal}.", () => Run([member]));
        AssertRefused($"Give {journal}.", () => Run([Path.Combine(journal, "epoch-0")]));
        AssertRefused("not a member's journal directory. Give the one that has", () => Run([_root.FullName]));
    }

    private static IReplicatedService[] ServicesOf(ClusterConfiguration epoch) =>
        [new KeyValueStore(), new ConfigurationService(epoch, clients: null)];

    private static ReadOnlyMemory<byte> Put(int key) => ServiceAddress.Add(KeyValueOperation.Put($"{key}", [1]), 0, 2);

    private static JournalRecord[] RecordsOf(PrePrepare proposal) =>
        [
            Make.PrePrepared(proposal),
            new(JournalRecordKind.Prepared, proposal.View, proposal.Sequence, proposal.Digest, null),
            new(JournalRecordKind.Committed, proposal.View, proposal.Sequence, proposal.Digest, null),
        ];

    private static void AssertRefused(string reason, Func<object> run) =>
        Assert.Contains(reason, Assert.Throws<InvalidDataException>(run).Message, StringComparison.Ordinal);

    private ReadOnlyMemory<byte> EndOfEpoch(string newKey = "d/2") =>
        ServiceAddress.Add(
            RenewVotingKey.Of(_file.Current, "d", ProvenKey.Of("d", Key(newKey)), Make.Noon, Key("d/admin")).Encode(),
            1,
            2
        );

    private void AssertReported(string text) => Assert.Contains(text, _report, StringComparison.Ordinal);

    private PrePrepare Propose(long sequence, ReadOnlyMemory<byte> operation, long view = 0)
    {
        var epoch = _file.Current;
        var request = new ClientSigner(epoch.Membership.Id, Key("a/client"), new(epoch.Options)).SignRequest(
            SessionId.Create(Make.Noon.Plus(TimeSpan.FromMinutes(9)), (int)sequence),
            1,
            [operation]
        );
        var unsigned = new PrePrepare(new(view), new(sequence), BatchEncoding.Encode(Make.Noon, [request]), new(0));
        var envelope = new ReplicaSigner(epoch.Membership.Id, new(0), Key("a/voting")).Sign(unsigned);
        return new(unsigned.View, unsigned.Sequence, unsigned.Batch, unsigned.Sender, envelope);
    }

    private void Execute(ReadOnlyMemory<byte> operation) => Execute(Propose(_state.LastExecuted.Next.Value, operation));

    private void Execute(PrePrepare proposal)
    {
        _proposals[proposal.Sequence.Value] = proposal;
        _state.Execute(proposal.Sequence, proposal.Batch, View.Initial, default, new());
        _states[_state.LastExecuted.Value] = _state.TakeSnapshot();
    }

    private JournalRecord[] Committed(int first, int last) =>
        [.. Enumerable.Range(first, last - first + 1).SelectMany(n => RecordsOf(_proposals[n]))];

    private JournalRecord Stable(long sequence) =>
        new(
            JournalRecordKind.Certificate,
            View.Initial,
            new(sequence),
            _states[sequence].Digest,
            new StableCheckpoint(ConfigurationUnderTest.StableAt(_file.Current, _states[sequence]), new(0))
        );

    /// <summary>Writes the directory of a member that is in the current epoch.</summary>
    private string Journal(string member, JournalRecord[] records, StateSnapshot? saved = null, string? folder = null)
    {
        var storage = new DirectoryStorage(Path.Combine(_root.FullName, folder ?? member));
        var (epoch, self) = (_file.Current.Membership.Id, _file.Current.ReplicaOf(member)!.Value);
        MemberDirectory.Create(storage, Key($"{member}/voting"));
        using var directory = MemberDirectory.Open(storage, member, _file, Disk.Options());
        if (saved is not null)
        {
            directory.Journal.DeleteAll();
            JournalDirectory.Create(directory.Journal, epoch, self, saved, Disk.Options(), directory.State);
        }

        using var journal = JournalDirectory.Acquire(directory.Journal, epoch, self, Disk.Options(), directory.State);
        journal.Open().Journal.Save(records);
        return storage.Name;
    }

    private string Backup(long sequence)
    {
        var (path, state) = (Path.Combine(_root.FullName, "backup"), _states[sequence]);
        var pieces = BackupFile.Encode(_file, _file.Current.Certify(state.Sequence, state.Header), state.ReadAll());
        File.WriteAllBytes(path, [.. pieces.SelectMany(static piece => piece.ToArray())]);
        return path;
    }

    private StateSnapshot Run(
        string[] journals,
        string? backup = null,
        long[]? skipped = null,
        long? until = null,
        Func<ClusterConfiguration, IReplicatedService[]>? services = null
    )
    {
        using var storage = new RecoveryStorage();
        using var progress = new OfflineProgress(_progress.Add);
        var recovery = new StateRecovery(new(backup, journals, skipped ?? [], until), storage, progress);
        var state = recovery.Run(services ?? ServicesOf);
        _report = string.Join('\n', recovery.Report);
        _leftOut = recovery.FindLeftOut(state)?.Select(static slot => slot.Sequence.Value).ToArray();
        return state.CopyTo(new MemoryStateStorage());
    }

    private string[] Contents() =>
        [
            .. _root
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Select(static file => $"{file.FullName} {Digest.Of(File.ReadAllBytes(file.FullName)).ToHex()}")
                .Order(StringComparer.Ordinal),
        ];
}
