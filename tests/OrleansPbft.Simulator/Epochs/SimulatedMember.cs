using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>One member's silo, with the real <see cref="MemberDirectory"/> on a simulated disk.</summary>
/// <remarks>It mirrors the silo's <c>MemberHost</c>, <c>MemberAgent</c> and <c>EpochWatcher</c>. Change it with them.</remarks>
internal sealed class SimulatedMember
{
    /// <summary>About how many operations of the disk the first start has.</summary>
    private const int StartWrites = 30;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly EpochRun _run;
    private readonly KeyPair _identity;
    private readonly EpochClient _client;
    private readonly List<EpochReplica> _retired = [];
    private SimulatedStorage _disk;
    private ClusterFile _folder; // the copy outside the directory, which survives a lost disk
    private ClusterFile _newest;
    private MemberDirectory? _directory; // null while it is down
    private CrashOutcome? _outcome; // of the crash that is planned in this handover
    private long _entered = -1; // the newest epoch that it has entered with this disk
    private long _lastLeft = -1; // the newest epoch that it has tried to leave
    private bool _hasOldJournals;
    private bool _isAwake;
    private bool _isLost; // until its operator has made a new directory
    private PublicKey? _toRetire;

    public SimulatedMember(EpochRun run, int number)
    {
        (_run, Number, Name) = (run, number, $"m{number}");
        (Admin, _identity) = (run.Keys.Create(), run.Keys.Create());
        var votingKey = run.Keys.Create();
        Entry = new(Name, new(Name, 7000), Admin.PublicKey, _identity.PublicKey, votingKey.PublicKey);
        Address = run.Attach(Receive);
        _disk = new(Name);
        MemberDirectory.Create(_disk, votingKey);
        (_folder, _newest, _client) = (null!, null!, new(run, $"the silo of {Name}"));
    }

    public int Number { get; }

    public string Name { get; }

    public int Address { get; }

    public KeyPair Admin { get; }

    /// <summary>What it publishes before it joins.</summary>
    public Member Entry { get; }

    public EpochReplica? Replica { get; private set; }

    /// <summary>The epochs that it serves to others; null while it is down.</summary>
    public ClusterFile? File => _directory?.Cluster;

    public MemberStanding? Standing => _directory?.Standing;

    /// <summary>How many new voting keys it has asked for.</summary>
    public int Renewals { get; private set; }

    /// <summary>True from the loss of its journal until it has a state again.</summary>
    public bool IsRecovering { get; private set; }

    public bool IsCutOff { get; set; }

    /// <summary>Starts it for the first time.</summary>
    public void Install(ClusterFile known)
    {
        _folder = known;
        _client.Connect(known.Current);
        Boot();
        _run.Every(Interval, () => Guard(Poll));
    }

    /// <summary>Cuts its power, and starts it again a little later.</summary>
    public void Crash()
    {
        if (_directory is not null)
            LosePower();
    }

    /// <summary>Stops it, and takes away its journals or its whole disk.</summary>
    public void Lose(bool keepsKey)
    {
        _run.Checker.LostJournalOf(_run.Checker.History.Current.Find(Name)!.VotingKey);
        Crash();
        _run.Report.Count(keepsKey ? EpochWitness.JournalsLost : EpochWitness.DisksLost);
        (_isLost, IsRecovering, Renewals) = (true, true, Renewals + 1);
        if (!keepsKey)
            _disk = new(Name);
        for (var epoch = 0; epoch <= _run.Checker.History.Current.Epoch; epoch++)
            MemberDirectory.JournalOf(_disk, epoch).DeleteAll();
        _disk.FlushDirectory();
    }

    /// <summary>Has its administrator ask for a new voting key, until an epoch has one.</summary>
    public void Renew(PublicKey current) => (_toRetire, Renewals) = (current, Renewals + 1);

    /// <summary>Lets it look soon whether its epoch has ended.</summary>
    public void Wake()
    {
        if (_isAwake)
            return;
        _isAwake = true;
        _run.Time.After(TimeSpan.FromMicroseconds(_run.Random.Between(10, 5000)), () =>
        {
            _isAwake = false;
            Guard(Step);
        });
    }

    public override string ToString() =>
        $"{Name}: {Standing?.ToString() ?? "down"} in epoch {File?.Current.Epoch}, {Replica?.Machine.Snapshot()}";

    private void LosePower()
    {
        if (_outcome is not null && _disk.Operations >= _disk.CrashAt)
            _run.Report.Count(EpochWitness.CrashesInHandover);
        Replica?.Stop();
        _disk = _disk.AfterCrash(_run.Random, _outcome ?? _run.Random.Pick(Enum.GetValues<CrashOutcome>()));
        (Replica, _directory, _outcome) = (null, null, null);
        _run.Time.After(TimeSpan.FromMilliseconds(_run.Random.Pick(5, 50, 500)), Boot);
    }

    private void Guard(Action action)
    {
        try
        {
            if (_directory is not null)
                action();
        }
        catch (SimulatedCrashException)
        {
            Crash();
        }
    }

    private void Boot()
    {
        if (!_run.IsHealed && _run.Random.Chance(_run.Plan.StartCrashPerMille))
            StartWithoutVolume();
        if (!_run.IsHealed && _run.Random.Chance(_run.Plan.StartCrashPerMille))
            _disk.CrashAt = _disk.Operations + _run.Random.Between(0, StartWrites);
        try
        {
            Open();
            _disk.CrashAt = long.MaxValue;
        }
        catch (SimulatedCrashException)
        {
            _run.Report.Count(EpochWitness.CrashesInStart);
            LosePower();
        }
        catch (JournalLostException)
        {
            _run.Checker.Require(_isLost, $"Handover: a crash has cost {Name} its journal.");
            (_disk, _entered, _isLost) = (new(Name), -1, false);
            MemberDirectory.Create(_disk, _run.Keys.Create());
            _run.Time.After(Interval, Boot);
        }
    }

    /// <summary>Starts it while its volume is not mounted. It must refuse, and leave nothing behind.</summary>
    private void StartWithoutVolume()
    {
        var empty = new SimulatedStorage(Name);
        try
        {
            MemberDirectory.Open(empty, Name, _folder, _run.JournalOptions).Dispose();
        }
        catch (JournalLostException)
        {
            _run.Report.Count(EpochWitness.StartsWithoutVolume);
        }

        _run.Checker.Require(empty.List().Count == 0, $"Lost disks: {Name} has acted without its operator.");
    }

    private void Open()
    {
        _directory = MemberDirectory.Open(_disk, Name, _folder, _run.JournalOptions, createKey: _run.Keys.CreateOwned);
        _newest = _directory.Cluster.Newest(_folder);
        Start();
    }

    private void Start()
    {
        var file = _directory!.Cluster;
        _run.Checker.Believes(Name, file);
        _run.Checker.Require(file.Current.Epoch >= _entered, $"Handover: {Name} went back to an earlier epoch.");
        _run.Checker.Require(Standing != MemberStanding.Superseded, $"Handover: {Name} has lost its voting key.");
        (_entered, _hasOldJournals) = (file.Current.Epoch, true);
        if (Number % 2 == 0) // the folders of the others are read-only
            _folder = _folder.Newest(file);
        RequireErased(file);
        _client.Enter(file.Current);
        if (Standing != MemberStanding.Voting)
            return;
        using var key = _directory.LoadVotingKey();
        _run.Checker.Votes(Name, key.PublicKey);
        Replica = new(_run, this, _directory, _run.Keys[key.PublicKey]);
        Replica.Start();
    }

    private void RequireErased(ClusterFile file)
    {
        var own = file.Configurations.Select(one => one.Find(Name)?.VotingKey).OfType<PublicKey>();
        foreach (var retired in own.Distinct().Where(key => key != file.Current.Find(Name)?.VotingKey))
        {
            var pem = Encoding.UTF8.GetBytes(_run.Keys[retired].ToPem());
            _run.Checker.Require(
                !_disk.List().Any(name => _disk.Contents(name).AsSpan().SequenceEqual(pem)),
                $"Retired keys: {Name} still has one in epoch {file.Current.Epoch}."
            );
            _run.Report.Count(EpochWitness.RetiredKeysErased);
        }
    }

    private void Poll()
    {
        if (Replica?.Machine.Condition == ReplicaCondition.Normal && !_hasOldJournals)
            IsRecovering = false;
        if (Standing != MemberStanding.Removed)
            Watch();
        if (!_client.IsBusy && !IsCutOff)
            Speak();
        Step();
    }

    private void Step()
    {
        var current = _directory!.Cluster;
        if (_newest.Current.Epoch == current.Current.Epoch && Replica?.End is var (final, stable))
        {
            _newest = current.With(ConfigurationService.Certify(current.Current, stable, final, Replica.Key));
            _run.OnCertified(this, _newest);
        }

        if (_hasOldJournals && _directory.DeleteOldJournals(Replica?.Machine.HasSavedState == true))
            (_hasOldJournals, _outcome, _disk.CrashAt) = (false, null, long.MaxValue);
        if (_newest.Current.Epoch > current.Current.Epoch)
            HandOver(current.Current.Epoch);
    }

    private void HandOver(long left)
    {
        if (left > _lastLeft && !_run.IsHealed && _run.Plan.Crash(Number, _run.Random) is { } crash)
            (_disk.CrashAt, _outcome) = (_disk.Operations + crash.Write, crash.Outcome);
        _lastLeft = left;
        var old = Replica;
        Replica = null;
        old?.Stop();
        old?.CloseJournal();
        _directory!.Advance(_newest, old?.Machine.FinalState);
        if (old is not null)
            _retired.Add(old);
        if (old is not null && _newest.Current.Epoch >= left + 2)
            _run.Report.Count(EpochWitness.ReplicasTwoEpochsBehind);
        Start();
        _run.Checker.Require(
            old?.Machine.FinalState?.Sequence != _newest.Start.Sequence
                || Replica is null or { Machine.StableState: not null },
            $"Handover: {Name} has lost the last state of epoch {left}."
        );
        Wake();
    }

    private void Watch()
    {
        foreach (var source in _run.SourcesFor(File!.Current, this))
        {
            var (known, directory) = (File, _directory);
            _run.Ask(source, known.Current.Epoch, page =>
            {
                if (directory != _directory || _newest.Current.Epoch >= known.Current.Epoch + page.Length)
                    return;
                _newest = _newest.Newest(known.WithProven(page));
                _run.Checker.Believes(Name, _newest);
                Wake();
            });
        }
    }

    private void Speak()
    {
        var current = File!.Current;
        var own = current.Find(Name);
        if (Standing == MemberStanding.Renewing || (Standing == MemberStanding.Voting && own!.VotingKey == _toRetire))
        {
            using var key =
                Standing == MemberStanding.Renewing ? _directory!.LoadVotingKey() : _directory!.PrepareNextKey();
            var renewal = RenewVotingKey.Of(current, Name, ProvenKey.Of(Name, key), _run.Time.Now, Admin);
            _client.Submit(renewal, endsEpoch: true);
        }
        else if (
            Replica is { Machine.Condition: ReplicaCondition.Normal, Configuration: { HasEnded: false } service }
            && service.Proposals.FirstOrDefault(one => one.Round is not null && !one.Ready.Contains(Name))
                is { } proposal
            && current.Next(proposal.Changes).Find(Name) is not null
        )
        {
            var isLast = (proposal with { Ready = [.. proposal.Ready, Name] }).FindObstacle(current) is null;
            _client.Submit(
                Respond.Of(current, Name, proposal, ProposalResponse.Ready, _identity),
                endsEpoch: isLast || _run.Random.Chance(300) // silos answer at once, so any may be the last
            );
        }
    }

    private void Receive(int from, ReadOnlyMemory<byte> envelope)
    {
        var peer = _run.MemberAt(from)?.Name;
        if (peer is null)
            _retired.FindLast(one => one.IsFor(envelope.Span))?.AnswerRetired(envelope);
        Replica?.Receive(peer, envelope);
    }
}
