using Microsoft.Extensions.Options;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// Opens the journals (write-ahead logs) of a local cluster, whose replicas all run in this process, before the
/// replicas are created. Closes the journals after the replicas have stopped.
/// </summary>
/// <param name="options">The silo's options, which name the journal directory, if any.</param>
/// <param name="log">Receives messages about missing journals and changed programs.</param>
/// <param name="media">Opens the storage at a path. The file system by default.</param>
internal sealed class LocalJournals(
    IOptions<PbftOptions> options,
    ILogger<LocalJournals> log,
    Func<string, IJournalStorage>? media = null
) : IDisposable
{
    private readonly Dictionary<ReplicaId, JournalDirectory> _directories = [];
    private readonly List<ReplicaJournal> _opened = [];

    /// <summary>Opens the journals of a local cluster, if it has a journal directory.</summary>
    /// <exception cref="JournalException">
    /// A journal is in use, damaged, lost, unreadable, another replica's or another program's.
    /// </exception>
    public Dictionary<ReplicaId, RecoveredJournal> Open(EpochContext cluster, ApplicationProgram program)
    {
        if (!options.Value.HasJournals)
            return [];
        var (present, identity) = (
            cluster.Hosted.Where(Exists).ToArray(),
            program.Identify().WithLimits(cluster.Options)
        );
        foreach (var replica in present)
            Acquire(cluster.Id, replica);
        foreach (var replica in present)
            Access(replica, () => RequireCompatible(replica, program, identity));
        var recovered = present.ToDictionary(static replica => replica, Open);
        var lost = cluster.Hosted.Except(present).Where(replica => !IsNew(replica)).ToArray();
        RequireEnough(cluster, lost);
        foreach (var replica in lost)
            log.JournalMissing(replica, PathOf(replica));
        foreach (var replica in cluster.Hosted.Except(present))
        {
            Acquire(cluster.Id, replica);
            recovered.Add(replica, Open(replica));
        }

        foreach (var replica in cluster.Hosted)
            Access(replica, new BootstrapMarker(PathOf(replica)).Delete);
        foreach (var (replica, directory) in _directories)
            Access(replica, () => Record(directory, identity));
        return recovered;
    }

    /// <summary>Waits for the last flush of each journal.</summary>
    public void Dispose()
    {
        _opened.ForEach(static journal => journal.Dispose());
        foreach (var directory in _directories.Values)
            directory.Dispose();
    }

    private static void Record(JournalDirectory directory, ProgramIdentity identity)
    {
        if (directory.Program != identity.ToString())
            directory.Program = identity.ToString();
    }

    /// <summary>
    /// Throws if a different program (build of the application) wrote the journal, unless this program would replay no
    /// request and can read all stored data. Replaying requests with different code could change results that clients
    /// have already received.
    /// </summary>
    private void RequireCompatible(ReplicaId replica, ApplicationProgram program, ProgramIdentity identity)
    {
        var directory = _directories[replica];
        if (directory.Program == identity.ToString())
            return;
        if (ProgramIdentity.Parse(directory.Program).FormatVersion is var stored && stored > identity.FormatVersion)
        {
            var advice = FormatVersions.FindUnsupported(options.Value.Protocol with { FormatVersion = stored })
                ?? $"It cannot be lowered. Set Pbft:FormatVersion to {stored}.";
            throw new JournalMismatchException(
                $"The journal in {PathOf(replica)} has FormatVersion {stored}. Nothing was changed. {advice}"
            );
        }

        var difference = identity.DescribeChangeFrom(directory.Program);
        var refusal =
            $"The journal in {PathOf(replica)} was written by other code: {difference}. Nothing was changed, and all data is still there.";
        // Open the storage engine read-only, because merely opening it for writing would change its files.
        using var storage = new BufferedStateStorage(MediumOf(replica).CreateEngine(isReadOnly: true));
        var isFinal = directory.TryLoadFinalState(storage, out var state);
        if (isFinal && state is null)
            return; // the replica has executed nothing
        if (state is null)
        {
            throw new JournalMismatchException(
                $"{refusal} That code did not stop cleanly, so this build would execute its last calls again, perhaps with other results. "
                    + "Start the previous build, stop it with Ctrl-C or SIGTERM, and then start this one. The same goes for another MaxStateMiB, LedgerMiB or FormatVersion."
            );
        }

        if (program.FindLosses(state) is [_, ..] losses)
        {
            throw new JournalMismatchException(
                $"{refusal} This build would lose some of it:{string.Concat(losses.Select(static loss => $"\n  * {loss}"))}\n"
                    + "Change the code as it says, or start the previous build."
            );
        }

        log.ProgramChanged(replica, state.Sequence, difference);
    }

    /// <summary>
    /// Throws if a local cluster has lost more than f journals, because confirmed requests may have been lost with
    /// them. Up to f replicas without a journal can fetch the state from their peers.
    /// </summary>
    private void RequireEnough(EpochContext cluster, ReplicaId[] lost)
    {
        var size = cluster.Options.Cluster;
        if (lost.Length <= size.MaxFaulty)
            return;
        throw new JournalLostException(
            $"The journals of {string.Join(", ", lost)} are lost, and the cluster in {options.Value.JournalDirectory} is not new. At most {size.MaxFaulty} of "
                + $"{size.Replicas} replicas can lose their journals at a time. Put their folders back, or give a new cluster another JournalDirectory."
        );
    }

    private void Acquire(ClusterId cluster, ReplicaId replica) =>
        _directories.Add(
            replica,
            Access(replica, () => JournalDirectory.Acquire(MediumOf(replica), cluster, replica, new()))
        );

    private RecoveredJournal Open(ReplicaId replica)
    {
        var recovered = Access(replica, _directories[replica].Open);
        _opened.Add(recovered.Journal);
        return recovered;
    }

    private bool Exists(ReplicaId replica) =>
        Access(replica, () =>
            MediumOf(replica).List().Any(static name => name.EndsWith(".segment", StringComparison.Ordinal))
        );

    private bool IsNew(ReplicaId replica) => Access(replica, () => new BootstrapMarker(PathOf(replica)).Exists);

    private void Access(ReplicaId replica, Action use) => JournalAccessException.Guard(PathOf(replica), use);

    private T Access<T>(ReplicaId replica, Func<T> use) => JournalAccessException.Guard(PathOf(replica), use);

    private IJournalStorage MediumOf(ReplicaId replica) =>
        media?.Invoke(PathOf(replica)) ?? new DirectoryStorage(PathOf(replica));

    private string PathOf(ReplicaId replica) => ConfigFolder.JournalOf(options.Value.JournalDirectory, replica.Index);
}
