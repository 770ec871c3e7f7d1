using System.Text;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>One member's machine: its disk, folder and power, and what its operator does.</summary>
/// <remarks>It outlasts each <see cref="SimulatedProcess"/>, so it also checks what must survive a crash.</remarks>
internal sealed class SimulatedSilo : IMemberFolder
{
    /// <summary>The approximate number of disk operations in the first start.</summary>
    private const int StartWrites = 30;

    private static readonly TimeSpan OperatorDelay = TimeSpan.FromMilliseconds(100);

    private readonly EpochRun _run;
    private readonly List<ReplicaProbe> _retired = [];
    private SimulatedStorage _disk;
    private HandoverCrash? _crash; // the planned crash, with the number of disk operations left before it
    private long _entered = -1; // the newest epoch that it has entered with this disk
    private long _lastLeft = -1; // the newest epoch that it has tried to leave
    private int _installed; // the version for the next start: that of the epoch which it has entered last
    private bool _isLost; // until its operator has made a new directory
    private ProvenKey? _keyOfNewDirectory;
    private (SimulatedStorage Disk, ClusterFile File)? _copy;

    public SimulatedSilo(EpochRun run, int number)
    {
        (_run, Number, Name) = (run, number, $"m{number}");
        (Admin, Identity) = (run.Keys.Create(), run.Keys.Create());
        var votingKey = run.Keys.Create();
        Entry = new(Name, new(Name, 7000), Admin.PublicKey, Identity.PublicKey, votingKey.PublicKey);
        Address = run.Attach(Receive);
        _disk = new(Name);
        MemberDirectory.Create(_disk, votingKey);
        Client = new(run, $"the silo of {Name}");
    }

    public int Number { get; }

    public string Name { get; }

    public int Address { get; }

    public KeyPair Admin { get; }

    public KeyPair Identity { get; }

    /// <summary>The member's name, address and public keys, which it publishes before it joins.</summary>
    public Member Entry { get; }

    /// <summary>The cluster file in the member's configuration folder, which survives a lost disk.</summary>
    public ClusterFile File { get; private set; } = null!; // set by Install

    /// <summary>Submits the commands of its node.</summary>
    public EpochClient Client { get; }

    /// <summary>The running process; null while the silo is down.</summary>
    public SimulatedProcess? Process { get; private set; }

    public ReplicaProbe? Replica => Process?.Replica;

    /// <summary>The version of the application with which the silo was started last.</summary>
    public int Version { get; private set; }

    /// <summary>The history of epochs up to the silo's current epoch; null while the silo is down.</summary>
    public ClusterFile? Entered => Process?.Node.Epochs!.Cluster.File;

    public MemberStanding? Standing => Process?.Node.Epochs!.Standing;

    /// <summary>The newest epoch in which its replica has had a state; -1 for none.</summary>
    public long WorkedIn { get; set; } = -1;

    /// <summary>How many new voting keys it has asked for.</summary>
    public int Renewals { get; private set; }

    /// <summary>True from the loss of its journal until it has a state again.</summary>
    public bool IsRecovering { get; private set; }

    /// <summary>The last epoch in which it may have forgotten votes; -1 for none.</summary>
    public long ForgotUpTo { get; private set; } = -1;

    /// <summary>True from when its replica halts because of an older copy, until the directory is declared lost.</summary>
    public bool IsOutdated { get; private set; }

    public bool IsCutOff { get; set; }

    /// <summary>True once its node has said that the cluster works without it.</summary>
    public bool IsSafeToStop { get; set; }

    string IMemberFolder.Path => Name;

    string IMemberFolder.Member => Name;

    string? IMemberFolder.RetiredIdentityProblem => null;

    /// <summary>Starts the silo for the first time.</summary>
    public void Install(ClusterFile known)
    {
        File = known;
        Client.Connect(known.Current);
        _run.Grains?.StartWorkers(this);
        Boot();
    }

    /// <summary>Cuts the machine's power, and restarts the silo a little later.</summary>
    public void Crash()
    {
        if (Process is null)
            return;
        var planned = _disk.Operations >= _disk.CrashAt ? _crash : null;
        if (planned is not null)
            _run.Report.Count(EpochWitness.CrashesInHandover);
        Process.Kill();
        _disk = _disk.AfterCrash(_run.Random, planned?.Outcome ?? _run.Random.Pick(Enum.GetValues<CrashOutcome>()));
        (Process, _crash) = (null, null);
        _run.Time.After(TimeSpan.FromMilliseconds(_run.Random.Pick(5, 50, 500)), Boot);
    }

    /// <summary>Ends the running process after a delay, unless it has ended by then.</summary>
    public void RestartAfter(TimeSpan delay)
    {
        var running = Process;
        _run.Time.After(delay, () =>
        {
            if (Process == running)
                Crash();
        });
    }

    /// <summary>Crashes the silo, and deletes its journals or its whole disk.</summary>
    public void Lose(bool keepsKey)
    {
        _run.Checker.LostJournalOf(_run.Checker.History.Current.Find(Name)!.VotingKey);
        Crash();
        _run.Report.Count(keepsKey ? EpochWitness.JournalsLost : EpochWitness.DisksLost);
        (_isLost, IsRecovering, Renewals, _keyOfNewDirectory) = (true, true, Renewals + 1, null);
        IsOutdated = false;
        if (!keepsKey)
            _disk = new(Name);
        for (var epoch = 0; epoch <= _run.Checker.History.Current.Epoch; epoch++)
            MemberDirectory.JournalOf(_disk, epoch).DeleteAll();
        _disk.FlushDirectory();
    }

    /// <summary>
    /// Copies the disk and the cluster file, as a snapshot of the machine would. An existing copy is kept.
    /// </summary>
    public void KeepCopy() => _copy ??= _isLost ? null : (_disk.CopyDurable(), File);

    /// <summary>
    /// Crashes the silo and restores the copy from <see cref="KeepCopy"/>. This operator mistake loses votes, so the
    /// member counts as faulty in all epochs so far.
    /// </summary>
    public void RestoreCopy()
    {
        KeepCopy();
        Crash();
        (_disk, File) = _copy!.Value;
        (_entered, IsRecovering, ForgotUpTo, _keyOfNewDirectory) = (-1, true, _run.Checker.History.Current.Epoch, null);
        _run.Faulty.Add(this);
        _run.Report.Count(OperatorMistake.OldDirectory);
    }

    /// <summary>Its replica has found that the journal is an older copy. No crash and no lie may cause that.</summary>
    public void OnOutdated(long epoch)
    {
        _run.Checker.Require(epoch <= ForgotUpTo, $"Lost disks: {Name} takes its real journal for an older copy.");
        IsOutdated = true;
    }

    /// <summary>Notes that its administrator replaces a voting key that works.</summary>
    public void Rotate() => (Renewals, _keyOfNewDirectory) = (Renewals + 1, null);

    /// <summary>
    /// Gets the successor of a voting key, as an administrator does. Returns null if no successor is available yet.
    /// </summary>
    public ProvenKey? GetNextKey(PublicKey replaced) =>
        IsRecovering && (_isLost || _keyOfNewDirectory is not null)
            ? _keyOfNewDirectory
            : Process?.Node.Epochs!.PrepareVotingKey(replaced.Fingerprint);

    /// <summary>
    /// Steps the node. Only disk operations inside a step count towards the planned crash, because only an epoch
    /// handover writes there.
    /// </summary>
    public bool Step(PbftNode node, LeaderCall leader)
    {
        var disk = _disk;
        Arm();
        var needsFlush = node.Step(leader);
        if (disk != _disk)
            return false; // the power was lost
        if (_crash is { } crash)
            _crash = crash with { Write = (int)(disk.CrashAt - disk.Operations) };
        disk.CrashAt = long.MaxValue;

        if (Replica is { } replica)
        {
            var mayBeOutdated = IsOutdated || (replica.Epoch == ForgotUpTo && !replica.IsCheckedByAll);
            IsRecovering &= _isLost || mayBeOutdated || !replica.Machine.HasSavedState || replica.Epoch < ForgotUpTo;
            replica.RequireOldJournal(disk);
        }

        return needsFlush;
    }

    /// <summary>
    /// Plans a possible crash in the handover, when the node first learns of an epoch after <paramref name="epoch"/>.
    /// </summary>
    public void OnLeaving(long epoch)
    {
        if (epoch <= _lastLeft || _run.IsHealed)
            return;
        (_lastLeft, _crash) = (epoch, _run.Plan.Crash(Number, _run.Random));
        Arm();
    }

    /// <summary>Its node has entered an epoch, after a start or a handover.</summary>
    /// <param name="left">The replica that this process ran before; null if none.</param>
    public void OnEntered(ClusterFile file, ReplicaProbe? left)
    {
        var (checker, epoch) = (_run.Checker, file.Current.Epoch);
        _run.OnLearned(this, file);
        checker.Require(epoch >= _entered, $"Handover: {Name} went back to an earlier epoch.");
        checker.Require(
            Standing != MemberStanding.Superseded || (ForgotUpTo >= 0 && IsRecovering),
            $"Handover: {Name} has lost its voting key."
        );
        _entered = epoch;
        _installed = SimulatedProgram.VersionOf(file.Current);
        if (_installed != Version && left is null) // a node that ran a replica stops by itself
            RestartAfter(OperatorDelay);
        RequireErased(file);
        Client.Enter(file.Current);
        if (Replica is { } replica)
        {
            if (epoch > ForgotUpTo)
                checker.Votes(Name, replica.Key);
            replica.OnEntered(_disk, left);
            _run.Faulty.Redraw(this);
        }

        if (left is null)
            return;
        _retired.Add(left);
        if (epoch >= left.Epoch + 2)
            _run.Report.Count(EpochWitness.ReplicasTwoEpochsBehind);
    }

    public override string ToString() =>
        $"{Name}: {Standing?.ToString() ?? "down"} in epoch {_entered}, {Replica?.Machine.Snapshot()} {Replica?.Fault}";

    void IMemberFolder.UseIdentityOf(ClusterConfiguration configuration)
    {
        // A simulated member never changes its identity key.
    }

    KeyPair? IMemberFolder.LoadIdentityOf(ClusterConfiguration configuration) => KeyPair.FromPem(Identity.ToPem());

    IReadOnlyDictionary<string, string>? IMemberFolder.LoadNextProgram() => SimulatedProgram.Of(Version + 1);

    string? IMemberFolder.TryUpdate(ClusterFile file)
    {
        if (Number % 2 == 1)
            return "The folder is read-only.";
        File = File.Newest(file);
        return null;
    }

    private void Arm() => _disk.CrashAt = _disk.Operations + _crash?.Write ?? long.MaxValue;

    private void Boot()
    {
        Version = _installed;
        if (!_run.IsHealed && _run.Random.Chance(_run.Plan.StartCrashPerMille))
            StartWithoutVolume();
        if (!_run.IsHealed && _run.Plan.HasOperatorMistakes && _run.Random.Chance(200))
            StartWithVolumeOf(_run.MemberNamed(_run.Random.Pick([.. _run.Checker.History.Current.Members]).Name));
        if (!_run.IsHealed && _run.Random.Chance(_run.Plan.StartCrashPerMille))
            _disk.CrashAt = _disk.Operations + _run.Random.Between(0, StartWrites);
        try
        {
            Process = new(_run, this, _disk);
            Process.Node.Epochs!.Start();
            Process.Run();
        }
        catch (SimulatedCrashException)
        {
            _run.Report.Count(EpochWitness.CrashesInStart);
            Crash();
        }
        catch (JournalLostException) when (IsOutdated)
        {
            Process = null;
            _run.Time.After(OperatorDelay, Boot);
        }
        catch (JournalLostException)
        {
            _run.Checker.Require(_isLost, $"Handover: a crash has cost {Name} its journal.");
            DeclareLost();
        }
    }

    private void DeclareLost()
    {
        var key = _run.Keys.Create();
        (Process, _disk, _entered, _isLost) = (null, new(Name), -1, false);
        MemberDirectory.Create(_disk, key);
        _keyOfNewDirectory = ProvenKey.Of(Name, key);
        _run.Time.After(OperatorDelay, Boot);
    }

    /// <summary>Starts the silo without its volume. The silo must refuse to start, and create no files.</summary>
    private void StartWithoutVolume()
    {
        var empty = new SimulatedStorage(Name);
        try
        {
            new SimulatedProcess(_run, this, empty).Node.Epochs!.Start();
        }
        catch (JournalLostException)
        {
            _run.Report.Count(EpochWitness.StartsWithoutVolume);
            _run.Report.Count(OperatorMistake.MissingDirectory);
        }

        _run.Checker.Require(empty.List().Count == 0, $"Lost disks: {Name} has acted without its operator.");
    }

    /// <summary>
    /// Starts the silo with another active member's directory. The silo must refuse to start, and leave the directory
    /// unchanged.
    /// </summary>
    private void StartWithVolumeOf(SimulatedSilo other)
    {
        if (other == this || other.Replica is null)
            return;
        var volume = other._disk.CopyDurable();
        var before = Describe();
        try
        {
            new SimulatedProcess(_run, this, volume).Node.Epochs!.Start();
            _run.Checker.Require(false, $"Lost disks: {Name} has started with the directory of {other.Name}.");
        }
        catch (JournalException)
        {
            _run.Report.Count(OperatorMistake.OthersDirectory);
        }

        _run.Checker.Require(
            Describe().SequenceEqual(before),
            $"Lost disks: {Name} has changed the directory of {other.Name}."
        );

        (string, Digest)[] Describe() =>
            [.. volume.List().Except([FileNames.Lock]).Select(name => (name, Digest.Of(volume.Contents(name))))];
    }

    private void RequireErased(ClusterFile file)
    {
        var own = file.Configurations.Select(epoch => epoch.Find(Name)?.VotingKey).OfType<PublicKey>();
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

    private void Receive(int from, ReadOnlyMemory<byte> envelope)
    {
        var peer = _run.MemberAt(from)?.Name;
        if (peer is null)
            _retired.FindLast(retired => retired.IsFor(envelope.Span))?.AnswerRetired(envelope);
        Replica?.Receive(peer, envelope);
    }
}
