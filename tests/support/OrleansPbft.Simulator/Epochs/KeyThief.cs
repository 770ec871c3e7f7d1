using System.Numerics;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>
/// An attacker who holds up to f voting keys of each epoch and forges messages with them. This models former members
/// and discarded disks.
/// </summary>
internal sealed class KeyThief(EpochRun run)
{
    private readonly List<PublicKey> _stolen = [];
    private readonly Dictionary<long, long> _lastValues = []; // by epoch

    private ClusterFile History => run.Checker.History;

    public bool Has(PublicKey key) => _stolen.Contains(key);

    /// <summary>Steals more keys, retired keys first, without exceeding f stolen keys in any epoch.</summary>
    public void OnEpoch()
    {
        var current = KeysOf(History.Current);
        _lastValues[History.Current.Epoch - 1] = run.Checker.Value;
        var all = History.Configurations.SelectMany(KeysOf).Distinct().Except(_stolen);
        foreach (var key in all.OrderBy(current.Contains).ThenBy(_ => run.Random.Next()).ToArray())
        {
            // Steal at most one current key, because a later epoch that keeps these keys may have f = 1.
            var fits = !current.Contains(key) || !current.Any(_stolen.Contains);
            if (fits && History.Configurations.All(epoch => !KeysOf(epoch).Contains(key) || HasRoom(epoch)))
                _stolen.Add(key);
        }

        if (History.Current.Epoch > 0)
            run.Time.After(TimeSpan.FromMilliseconds(run.Random.Between(10, 100)), SendFalseCheckpoints);
    }

    /// <summary>Answers a read with the last value of the reader's epoch, however old that is.</summary>
    public void Answer(ClusterConfiguration epoch, Read read)
    {
        foreach (var signer in SignersOf(epoch))
            Answer(signer, read, ResultsOf(Counter.Add(_lastValues.GetValueOrDefault(epoch.Epoch))));
    }

    /// <summary>
    /// Forges a ledger entry that no replica has executed. Sends the client signed answers for the entry, and gives the
    /// checker a receipt signed with all stolen keys.
    /// </summary>
    public void ForgeEntry(ClusterConfiguration epoch, Read read, long index)
    {
        var leaf = new LedgerLeaf(new(1), run.Time.Now, read.Client, Digest.Zero);
        var path = new Digest[BitOperations.PopCount((ulong)index)];
        var root = MerkleLog.ComputeRoot(leaf.Hash, index, index + 1, path)!.Value;
        var note = new LedgerCheckpoint(LedgerCheckpoint.OriginOf(History.Id), index + 1, root);
        foreach (var signer in SignersOf(epoch))
        {
            var signature = note.Sign(run.Keys[epoch.Members[signer.Replica.Index].VotingKey]);
            byte[] proof = [.. signature, .. new byte[path.Length * Digest.Bytes]];
            Answer(signer, read, ResultsOf(proof, [.. leaf.Encode(), .. new byte[sizeof(long)]]));
        }

        var signed = _stolen.Aggregate(note, (all, key) => all.TryAdd(key, note.Sign(run.Keys[key]))!);
        var claimed = History.UpTo(run.Random.Between(0, (int)History.Current.Epoch));
        run.Ledger!.Forged(new(index, leaf, body: default, path, new(signed, [.. claimed.Certificates])));
    }

    /// <summary>
    /// Answers a request with the same false result in every epoch. A client that counted replies across epochs could
    /// then reach f + 1.
    /// </summary>
    public void Answer(ClusterConfiguration epoch, Request request)
    {
        var results = ResultsOf(Counter.Add(-1));
        foreach (var signer in SignersOf(epoch))
        {
            Reply reply = new(View.Initial, request.Id, new(1), ReplyStatus.Executed, results, signer.Replica)
            {
                RequestDigest = request.ComputeDigest(),
            };
            Reply(request.Id.Client, signer.SignReplies([reply])[0]);
        }
    }

    /// <summary>
    /// Makes a page of epoch certificates that ends with a forged certificate, which a genuine certificate may precede.
    /// </summary>
    public EpochCertificate[] ForgePage(long from, bool mayBeginTrue)
    {
        var honest = History.PageFrom(from);
        if (honest.Length == 0)
            return [];
        var skipped = mayBeginTrue ? run.Random.Between(0, Math.Min(1, honest.Length - 1)) : 0;
        var (real, epoch) = (honest[skipped], History.Configurations[(int)from + skipped]);
        var changes = ConfigurationChanges.Of([new(Setting.AddressOf(epoch.Members[0].Name), "thief:1")]);
        var (id, header) = real.State.Read();
        var named = new byte[Digest.Bytes];
        epoch.Next(changes).Digest.CopyTo(named);
        var tables = header.Tables.SetItem(header.Tables.Length - 1, header.Tables[^1] with { Header = [.. named] });
        var fork = new CertifiedState(id.Sequence.Value, (header with { Tables = tables }).Encode(), []);
        var kind = run.Report[EpochWitness.FalseCertificates] % 4; // 0: only f signatures; 3: other changes
        foreach (var (index, member) in epoch.Members.Index())
        {
            var statement = SigningInput.Checkpoint(epoch.Membership.Id, new(index), fork.Read().Id);
            if (_stolen.Contains(member.VotingKey))
                fork.Signatures[member.Name] = statement.Sign(run.Keys[member.VotingKey]);
            else if (kind == 1) // with keys of other members and epochs
                fork.Signatures[member.Name] = statement.Sign(run.Keys[_stolen[index % _stolen.Count]]);
            else if (kind == 2 && real.State.Signatures.TryGetValue(member.Name, out var ofRealState))
                fork.Signatures[member.Name] = ofRealState;
        }

        run.Report.Count(EpochWitness.FalseCertificates);
        return [.. honest[..skipped], new(changes, kind == 3 ? real.State : fork)];
    }

    private static PublicKey[] KeysOf(ClusterConfiguration epoch) =>
        [.. epoch.Members.Select(static member => member.VotingKey)];

    private static byte[] ResultsOf(params byte[][] values)
    {
        var results = new OperationResultsBuilder(new() { Cluster = new(4) });
        results.Start(values.Length);
        foreach (var value in values)
        {
            results.StartResult();
            results.EndResult(ExecutionStatus.Done, value);
        }

        return results.ToArray();
    }

    private bool HasRoom(ClusterConfiguration epoch) =>
        KeysOf(epoch).Count(_stolen.Contains) < epoch.Membership.Cluster.MaxFaulty;

    private IEnumerable<ReplicaSigner> SignersOf(ClusterConfiguration epoch) =>
        KeysOf(epoch)
            .Index()
            .Where(key => _stolen.Contains(key.Item))
            .Select(key => new ReplicaSigner(epoch.Membership.Id, new(key.Index), run.Keys[key.Item]));

    private void Answer(ReplicaSigner signer, Read read, byte[] results)
    {
        ReadReply reply = new(
            View.Initial,
            read.Client,
            read.Number,
            Executed: new(1 << 30),
            Prepared: default,
            ReadStatus.Answered,
            results,
            signer.Replica
        );
        Reply(read.Client, signer.SignReplies([], [reply])[0]);
    }

    private void Reply(ClientId client, byte[] envelope)
    {
        run.Report.Count(EpochWitness.FalseReplies);
        run.Send(run.ThiefAddress, run.AddressOf(client), envelope);
    }

    /// <summary>
    /// Announces a false checkpoint far ahead, both as the unsigned start of the epoch and in CHECKPOINTs that use a
    /// stolen key in every replica's name.
    /// </summary>
    private void SendFalseCheckpoints()
    {
        var epoch = History.Current;
        var far = History.Start.Sequence.Plus(100L * epoch.Options.CheckpointInterval);
        var id = new CheckpointId(far, epoch.Digest);
        foreach (var signer in SignersOf(epoch))
            Broadcast(
                signer.Replica,
                signer.Sign(new StableCheckpoint(CheckpointCertificate.OfStart(id), signer.Replica))
            );
        foreach (var victim in epoch.Membership.Cluster.All)
        {
            var signer = new ReplicaSigner(epoch.Membership.Id, victim, run.Keys[_stolen[0]]);
            Broadcast(victim, signer.Sign(new Checkpoint(far, id.Digest, victim)));
        }

        void Broadcast(ReplicaId from, byte[] envelope)
        {
            run.Report.Count(EpochWitness.FalseCheckpoints);
            foreach (var to in epoch.Membership.Cluster.All.Without(from))
                run.Send(run.MemberOf(epoch, from).Address, run.MemberOf(epoch, to).Address, envelope);
        }
    }
}
