using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;
using OrleansPbft.Journal;
using OrleansPbft.Journal.Storage;

namespace OrleansPbft.Grains.Hosts;

/// <summary>Opens the journals of this process's replicas before their machines are made, and closes them after the machines have stopped.</summary>
/// <param name="options">Say whether there are journals, and where.</param>
/// <param name="log">Reports what was found.</param>
/// <param name="media">Opens the storage at a path. The file system by default.</param>
internal sealed class ReplicaJournals(IOptions<PbftOptions> options, ILogger<ReplicaJournals> log, Func<string, IJournalStorage>? media = null)
    : IAsyncDisposable, IDisposable
{
    private readonly List<JournalDirectory> _directories = [];
    private readonly Dictionary<ReplicaId, ReplicaJournal> _opened = [];
    private readonly Dictionary<ReplicaId, RecoveredJournal> _recovered = []; // each only until its replica has recovered, because it holds the whole state

    /// <summary>Opens the journals of this process's replicas. With <see cref="Durability.None"/> it only checks that there are none to ignore.</summary>
    /// <exception cref="JournalException">A journal is in use, damaged, lost, unreadable or another replica's. Or there is one, but durability is off.</exception>
    public void Open(PbftCluster cluster)
    {
        if (options.Value.Durability == Durability.None)
        {
            RefuseToPassOver(cluster);
            return;
        }

        var missing = new List<ReplicaId>();
        foreach (var replica in cluster.Hosted)
        {
            if (Exists(replica)) Open(cluster.Id, replica);
            else missing.Add(replica);
        }

        // Up to f replicas may lose their journals, and learn everything again from the others (D-5). If more do, confirmed requests may be lost.
        var missingMax = cluster.Options.Cluster.MaxFaulty;
        if (missing.Count > missingMax && _recovered.Values.Any(static one => !one.IsNew))
        {
            throw new JournalLostException(
                $"The journals of {string.Join(", ", missing)} are lost, and the cluster in {options.Value.JournalDirectory} is not new. At most {missingMax} of "
                + $"{cluster.Options.Cluster.Replicas} replicas can lose their journals at a time. Restore their folders, or give a new cluster another JournalDirectory.");
        }

        foreach (var replica in missing) Open(cluster.Id, replica);
    }

    /// <summary>Restores a replica from its journal, or begins an incarnation (D-5) if the journal is new.</summary>
    /// <returns>The journal to go on with. It keeps nothing if durability is off.</returns>
    /// <exception cref="JournalException">The journal is damaged, or was written with another service or other options.</exception>
    public IReplicaJournal Recover(ReplicaId replica, Replica machine)
    {
        if (!_opened.ContainsKey(replica)) return new NullJournal();
        if (!_recovered.Remove(replica, out var recovered)) throw new InvalidOperationException($"{replica} has already recovered from its journal, which has grown since.");
        try
        {
            machine.Recover(recovered.Records);
            if (recovered.IsNew) machine.Join(DrawIncarnation());
            return recovered.Journal;
        }
        catch (ArgumentException refused)
        {
            throw new JournalMismatchException($"{replica} cannot recover from its journal in {PathOf(replica)}. {refused.Message}");
        }
    }

    /// <summary>The open journals and their folders, in the order of their replicas.</summary>
    public IEnumerable<(ReplicaId Replica, ReplicaJournal Journal, string Directory)> Opened =>
        _opened.OrderBy(static one => one.Key).Select(one => (one.Key, one.Value, PathOf(one.Key)));

    public async ValueTask DisposeAsync()
    {
        foreach (var journal in _opened.Values) await journal.DisposeAsync();
        foreach (var directory in _directories) directory.Dispose();
        _opened.Clear();
        _directories.Clear();
    }

    /// <summary>Waits for the last flush. Service containers that are disposed synchronously need this method.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>Refuses to start a replica of a federation without the journal that it has. The replica still has its key, so it could contradict what
    /// it signed before.</summary>
    /// <remarks>A local cluster makes new keys at every start without journals, so it cannot contradict itself.</remarks>
    private void RefuseToPassOver(PbftCluster cluster)
    {
        if (options.Value.JournalDirectory.Trim().Length == 0 || cluster.Hosted.Length == cluster.Options.Cluster.Replicas) return;
        foreach (var replica in cluster.Hosted.Where(Exists))
        {
            throw new JournalPassedOverException(
                $"There is a journal of {replica} in {PathOf(replica)}, but Durability is None. The journal would miss what the replica sends now, so the replica could "
                + "contradict itself later. Set Durability to Sync. To measure without journals, make another federation with the console's 'keys init'.");
        }
    }

    /// <summary>Draws a random number for an incarnation. No two incarnations of a replica may have the same number, and a clock cannot promise that.</summary>
    private static long DrawIncarnation() => 1 + (BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & (WireLimits.NumberMax >> 1));

    private void Open(ClusterId cluster, ReplicaId replica)
    {
        try
        {
            OpenDirectory(cluster, replica);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new JournalAccessException(PathOf(replica), failure);
        }
    }

    private void OpenDirectory(ClusterId cluster, ReplicaId replica)
    {
        var directory = JournalDirectory.Acquire(MediumOf(replica), cluster, replica);
        _directories.Add(directory);
        var recovered = directory.Open();
        _opened.Add(replica, recovered.Journal);
        _recovered.Add(replica, recovered);
        log.JournalOpened(replica, PathOf(replica), recovered.Journal.Epoch);
        if (recovered.Torn is { } torn) log.TornTailCut(replica, torn.File, torn.Offset, torn.Record);
    }

    private bool Exists(ReplicaId replica)
    {
        try
        {
            return MediumOf(replica).List().Any(static name => name.EndsWith(".segment", StringComparison.Ordinal));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new JournalAccessException(PathOf(replica), failure);
        }
    }

    private IJournalStorage MediumOf(ReplicaId replica) => media?.Invoke(PathOf(replica)) ?? new DirectoryStorage(PathOf(replica));

    private string PathOf(ReplicaId replica) => Path.Combine(options.Value.JournalDirectory, $"replica-{replica.Index}");
}
