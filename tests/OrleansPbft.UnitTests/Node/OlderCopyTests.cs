using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Storage.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests;

/// <summary>
/// A member halts on an older copy of its journal, and for no other reason. Every run of <see cref="EpochRun"/> checks
/// the second half too, under its crashes and lies.
/// </summary>
public sealed class OlderCopyTests
{
    private const int Restored = 3;

    private readonly ManualTime _time = new();
    private readonly Prng _random = new(1);
    private readonly JournalOptions _options = Disk.Options();
    private readonly SimulatedStorage[] _disks = [new(), new(), new(), new()];
    private readonly Silo?[] _silos = new Silo?[4];
    private readonly Queue<int> _woken = [];
    private ClusterFile _file = TestMembers.Found();
    private Func<int, int, bool> _isLinked = static (_, _) => true;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_on_an_older_copy_halts_and_does_not_start_again(bool peersCrash)
    {
        var copy = RunPastCopy();
        for (var peer = 0; peersCrash && peer < Restored; peer++)
            Restart(peer);

        Restart(Restored, copy);
        Run(seconds: 2);

        Assert.Equal([Restored], Halted());
        Assert.Contains("older copy", _silos[Restored]!.Host.Halted, StringComparison.Ordinal);
        var refusal = Assert.Throws<JournalLostException>(() => Restart(Restored));
        Assert.Contains("is an older copy", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_copy_from_before_the_first_start_halts()
    {
        var copy = Install()[Restored];
        Run(seconds: 2);

        Restart(Restored, copy);
        Run(seconds: 2);

        Assert.Equal([Restored], Halted());
    }

    [Fact]
    public void A_copy_cannot_erase_the_proof_by_sending_and_restarting_while_it_hears_nothing()
    {
        var copy = RunPastCopy();
        _isLinked = static (_, to) => to != Restored;
        for (var run = 0; run < 3; run++)
        {
            Restart(Restored, run == 0 ? copy : null);
            Run(seconds: 2);
        }

        Assert.Empty(Halted());
        _isLinked = static (from, to) => to != Restored || from == 1;
        Run(seconds: 2);

        Assert.Equal([Restored], Halted());
    }

    [Fact]
    public void The_real_journal_continues_after_a_copy_has_halted()
    {
        var copy = RunPastCopy();
        var real = _disks[Restored].CopyDurable();
        Restart(Restored, copy);
        Run(seconds: 2);

        Restart(Restored, real);
        Run(seconds: 2);

        Assert.Empty(Halted());
    }

    [Fact]
    public void Power_cuts_and_every_position_that_a_liar_has_ever_seen_halt_nobody()
    {
        Install();
        List<SignedPosition> seen = [];
        for (var round = 0; round < 8; round++)
        {
            ChangeView();
            seen.Add(_silos[0]!.Positions.KeptOf(new(Restored))!);
            Restart(Restored);
            Restart(1 + (round % 2));
        }

        seen.ForEach(Show);

        Assert.Equal(8, seen.DistinctBy(static signed => signed.Position.Run).Count());
        Assert.Empty(Halted());
    }

    [Theory]
    [InlineData("nothing", true)]
    [InlineData("position", false)]
    [InlineData("key", false)]
    [InlineData("replica", false)]
    [InlineData("epoch", false)]
    public void Only_the_members_own_signature_in_this_epoch_is_proof(string changed, bool halts)
    {
        Install();
        Run(seconds: 1);
        var current = _silos[Restored]!.Positions.Current;
        var later = current with { Records = current.Records + 1 };
        var signer = new PositionSigner(
            changed == "epoch" ? new(7) : _file.Current.Membership.Id,
            new(changed == "replica" ? 0 : Restored),
            VotingKeyOf(changed == "key" ? 0 : Restored)
        );

        Show(signer.Sign(changed == "position" ? current : later) with { Position = later });

        Assert.Equal(halts, Halted().Contains(Restored));
    }

    [Fact]
    public void An_older_format_version_neither_sends_nor_stores_a_position()
    {
        _file = TestMembers.Found(options: new() { Cluster = new(4), FormatVersion = 2 });

        RunPastCopy();

        Assert.All(_silos, static silo => Assert.DoesNotContain(InputKind.Position, silo!.Received));
        Assert.All(_silos, static silo => Assert.Contains(InputKind.Health, silo!.Received));
        Assert.All(_disks, static disk =>
            Assert.Null(MemberDirectory.JournalOf(disk, 0).ReadText(FileNames.Positions))
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_member_that_is_restored_from_an_earlier_epoch_is_noticed_and_replaced()
    {
        var report = EpochRun.Execute(new(Seed: 1, [EpochChange.RaiseOption, EpochChange.RestoreOldCopy]));

        Assert.Equal(1, report.Mistakes[OperatorMistake.OldDirectoryNoticed]);
    }

    private KeyPair VotingKeyOf(int replica) => TestMembers.PairOf(_file.Current.Members[replica].VotingKey);

    private int[] Halted() => [.. Enumerable.Range(0, 4).Where(replica => _silos[replica]!.Host.Halted is not null)];

    /// <summary>Starts all members, and returns copies of their disks from before that.</summary>
    private SimulatedStorage[] Install()
    {
        for (var replica = 0; replica < 4; replica++)
            MemberDirectory.Create(_disks[replica], VotingKeyOf(replica));
        var copies = Array.ConvertAll(_disks, static disk => disk.CopyDurable());
        for (var replica = 0; replica < 4; replica++)
            Restart(replica);
        return copies;
    }

    /// <summary>Copies the disk of a running member, which then goes on voting.</summary>
    private SimulatedStorage RunPastCopy()
    {
        Install();
        Run(seconds: 2);
        var copy = _disks[Restored].CopyDurable();
        ChangeView();
        Run(PositionExchange.SaveInterval.TotalSeconds);
        return copy;
    }

    /// <summary>Makes every replica write to its journal.</summary>
    private void ChangeView()
    {
        Run(seconds: 1);
        Array.ForEach(_silos, static silo => silo!.Host.Resign());
        Run(seconds: 2);
    }

    /// <summary>Cuts a member's power, and starts it with its disk or with another.</summary>
    private void Restart(int replica, SimulatedStorage? disk = null)
    {
        _silos[replica]?.Host.Dispose();
        _disks[replica] = disk ?? _disks[replica].AfterCrash(_random);
        _silos[replica] = new(this, replica);
    }

    private void Show(SignedPosition position)
    {
        var liar = new ReplicaSigner(_file.Current.Membership.Id, new(0), VotingKeyOf(0));
        _silos[Restored]!.Host.Deliver(new(liar.Sign(new PositionMessage(Own: null, position, new(0))), Origin: 0));
        Run(seconds: 0.5);
    }

    private void Run(double seconds)
    {
        for (var left = seconds; left > 0; left -= 0.5)
        {
            _time.Advance(TimeSpan.FromSeconds(0.5));
            for (var replica = 0; replica < 4; replica++)
                _woken.Enqueue(replica);
            while (_woken.TryDequeue(out var replica))
                _silos[replica]!.Step();
        }
    }

    private sealed class Silo : IEnvelopeSink, ILoopObserver
    {
        private readonly OlderCopyTests _test;
        private readonly int _replica;
        private readonly AppointedLeader _leader = new();

        public Silo(OlderCopyTests test, int replica)
        {
            (_test, _replica) = (test, replica);
            var (file, name) = (test._file, test._file.Current.Members[replica].Name);
            var member = MemberDirectory.Open(test._disks[replica], name, file, test._options);
            var journal = JournalDirectory
                .Acquire(member.Journal, file.Current.Membership.Id, new(replica), test._options, member.State)
                .Open();
            Positions = journal.Journal.Positions;
            Host = new(
                EpochContext.CreateMember(file, name, file.Current.Options, test.VotingKeyOf(replica), inactive: null),
                new(replica),
                [new Counter(), new ConfigurationService(file.Current, clients: null)],
                ReplicaStorage.Of(journal),
                new()
                {
                    Clock = new(test._time),
                    Network = this,
                    Wake = () => test._woken.Enqueue(replica),
                    Observe = _ => this,
                }
            );
        }

        public ReplicaHost Host { get; }

        public JournalPositions Positions { get; }

        public HashSet<InputKind> Received { get; } = [];

        public void Step()
        {
            if (Host.Loop.Step(_leader.Order))
                Host.Loop.Flush();
        }

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            if (_test._isLinked(_replica, to.Index))
                _test._silos[to.Index]!.Host.Deliver(new(envelope, _replica));
        }

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) { }

        public void OnStepping(in Arrival arrival) => Received.Add(arrival.Input.Kind);

        public void OnHalted(Exception reason) => Assert.IsType<JournalLostException>(reason);
    }
}
