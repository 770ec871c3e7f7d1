using System.Collections.Immutable;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// Opens the journals of this process's replicas before their machines are made, and closes them after the machines
/// have stopped.
/// </summary>
/// <param name="options">Say whether there are journals, and where.</param>
/// <param name="log">Reports what was found.</param>
/// <param name="media">Opens the storage at a path. The file system by default.</param>
internal sealed class ReplicaJournals(
    IOptions<PbftOptions> options,
    ILogger<ReplicaJournals> log,
    Func<string, IJournalStorage>? media = null
) : IAsyncDisposable, IDisposable
{
    private readonly Dictionary<ReplicaId, JournalDirectory> _directories = [];
    private volatile ImmutableSortedDictionary<ReplicaId, ReplicaJournal> _opened = ImmutableSortedDictionary<
        ReplicaId,
        ReplicaJournal
    >.Empty;
    private string? _memberPath; // of a member's journal in the current epoch

    // Each only until its replica has recovered.
    private readonly Dictionary<ReplicaId, RecoveredJournal> _recovered = [];

    /// <summary>Opens the journals of a local cluster, if it has a journal directory.</summary>
    /// <exception cref="JournalException">
    /// A journal is in use, damaged, lost, unreadable, another replica's or another program's.
    /// </exception>
    public void Open(PbftCluster cluster, ApplicationProgram program)
    {
        if (!options.Value.HasJournals)
            return;
        var (present, identity) = (
            cluster.Hosted.Where(Exists).ToArray(),
            program.Identify().WithLimits(cluster.Options)
        );
        foreach (var replica in present)
            Acquire(cluster.Id, replica);
        foreach (var replica in present)
            Access(replica, () => RequireCompatible(replica, program, identity));
        foreach (var replica in present)
            Open(replica);
        var lost = cluster.Hosted.Except(present).Where(replica => !IsNew(replica)).ToArray();
        RequireEnough(cluster, lost);
        foreach (var replica in lost)
            log.JournalMissing(replica, PathOf(replica));
        foreach (var replica in cluster.Hosted.Except(present))
        {
            Acquire(cluster.Id, replica);
            Open(replica);
        }

        foreach (var replica in cluster.Hosted)
            Access(replica, new BootstrapMarker(PathOf(replica)).Delete);
        foreach (var (replica, directory) in _directories)
            Access(replica, () => Record(directory, identity));
    }

    /// <summary>Opens the journal that a member has for one epoch.</summary>
    /// <param name="cluster">The epoch.</param>
    /// <param name="member">The member's directory.</param>
    /// <exception cref="JournalException">It is damaged or unreadable.</exception>
    public void Open(PbftCluster cluster, MemberDirectory member)
    {
        var replica = cluster.Hosted[0];
        _memberPath = member.Journal.Name;
        Acquire(cluster.Membership.Id, replica, member.Pages);
        Open(replica);
    }

    /// <summary>Uses a member's directory, and names it if the operating system refuses.</summary>
    public void Guard(Action use)
    {
        try
        {
            use();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new JournalAccessException(options.Value.JournalDirectory, failure);
        }
        catch (InvalidDataException other)
        {
            throw new JournalMismatchException(
                $"{options.Value.JournalDirectory} does not fit the cluster file in the silo's folder. {other.Message}"
            );
        }
    }

    /// <summary>Makes the store for the pages of a replica that has yet to recover.</summary>
    public PageStore CreatePages(ReplicaId replica) =>
        new(
            options.Value.HasJournals ? _recovered[replica].Pages : new MemoryPageStorage(),
            (long)options.Value.StateCacheMiB << 20
        );

    /// <summary>Restores a replica from its journal.</summary>
    /// <returns>The journal to go on with. It keeps nothing if there is no journal directory.</returns>
    /// <exception cref="JournalException">
    /// The journal is damaged, or was written with another service or other options.
    /// </exception>
    public IReplicaJournal Recover(ReplicaId replica, Replica machine)
    {
        if (!_opened.ContainsKey(replica))
            return new NullJournal();
        if (!_recovered.Remove(replica, out var recovered))
            throw new InvalidOperationException(
                $"{replica} has already recovered from its journal, which has grown since."
            );
        try
        {
            Access(replica, () => machine.Recover(recovered.Records));
            return recovered.Journal;
        }
        catch (ArgumentException refused)
        {
            throw new JournalMismatchException(
                $"{replica} cannot recover from its journal in {PathOf(replica)}. {refused.Message}"
            );
        }
    }

    /// <summary>The open journals and their folders, in the order of their replicas.</summary>
    public IEnumerable<(ReplicaId Replica, ReplicaJournal Journal, string Directory)> Opened =>
        _opened.Select(one => (one.Key, one.Value, PathOf(one.Key)));

    /// <summary>Closes the journals. A member opens that of its next epoch afterwards.</summary>
    public async ValueTask DisposeAsync()
    {
        foreach (var journal in _opened.Values)
            await journal.DisposeAsync();
        foreach (var directory in _directories.Values)
            directory.Dispose();
        _opened = _opened.Clear();
        _recovered.Clear();
        _directories.Clear();
    }

    /// <summary>
    /// Waits for the last flush. Service containers that are disposed synchronously need this method.
    /// </summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private static void Record(JournalDirectory directory, ProgramIdentity identity)
    {
        if (directory.Program != identity.ToString())
            directory.Program = identity.ToString();
    }

    /// <summary>
    /// Refuses other code than that which wrote a journal, unless it would execute no old request and can read all that
    /// is stored.
    /// </summary>
    private void RequireCompatible(ReplicaId replica, ApplicationProgram program, ProgramIdentity identity)
    {
        var directory = _directories[replica];
        if (directory.Program == identity.ToString())
            return;
        var difference = identity.DescribeChangeFrom(directory.Program);
        var refusal =
            $"The journal in {PathOf(replica)} was written by other code: {difference}. Nothing was changed, and all data is still there.";
        var isFinal = directory.TryLoadFinalState(out var state);
        if (isFinal && state is null)
            return; // it has executed nothing
        if (state is null)
        {
            throw new JournalMismatchException(
                $"{refusal} That code did not stop cleanly, so this build would execute its last calls again, perhaps with other results. "
                    + "Start the previous build, stop it with Ctrl-C or SIGTERM, and then start this one. The same goes for another MaxStateMiB or LedgerMiB."
            );
        }

        // Merely to open the engine for writing would change its files.
        using var pages = new BufferedPageStorage(MediumOf(replica).CreateEngine(isReadOnly: true));
        if (program.FindLosses(state with { Storage = pages }) is [_, ..] losses)
        {
            throw new JournalMismatchException(
                $"{refusal} This build would lose some of it:{string.Concat(losses.Select(static loss => $"\n  * {loss}"))}\n"
                    + "Change the code as it says, or start the previous build."
            );
        }

        log.ProgramChanged(replica, state.Sequence, difference);
    }

    /// <summary>
    /// Refuses a local cluster that has lost more than f journals, because confirmed requests may be gone with them.
    /// Fewer are fetched from the others.
    /// </summary>
    private void RequireEnough(PbftCluster cluster, ReplicaId[] lost)
    {
        var size = cluster.Options.Cluster;
        if (lost.Length <= size.MaxFaulty)
            return;
        throw new JournalLostException(
            $"The journals of {string.Join(", ", lost)} are lost, and the cluster in {options.Value.JournalDirectory} is not new. At most {size.MaxFaulty} of "
                + $"{size.Replicas} replicas can lose their journals at a time. Put their folders back, or give a new cluster another JournalDirectory."
        );
    }

    private void Acquire(ClusterId cluster, ReplicaId replica, BufferedPageStorage? pages = null) =>
        _directories.Add(
            replica,
            Access(replica, () => JournalDirectory.Acquire(MediumOf(replica), cluster, replica, sharedPages: pages))
        );

    private void Open(ReplicaId replica)
    {
        var recovered = Access(replica, _directories[replica].Open);
        _opened = _opened.Add(replica, recovered.Journal);
        _recovered.Add(replica, recovered);
        log.JournalOpened(replica, PathOf(replica), recovered.Journal.FencingToken);
        if (recovered.Torn is { } torn)
            log.TornTailCut(replica, torn.File, torn.Offset, torn.Record);
    }

    private bool Exists(ReplicaId replica) =>
        Access(replica, () =>
            MediumOf(replica).List().Any(static name => name.EndsWith(".segment", StringComparison.Ordinal))
        );

    private bool IsNew(ReplicaId replica) => Access(replica, () => new BootstrapMarker(PathOf(replica)).Exists);

    private void Access(ReplicaId replica, Action action) => Access(replica, () =>
        {
            action();
            return true;
        });

    /// <summary>Uses a replica's directory, and names it if the operating system refuses.</summary>
    private T Access<T>(ReplicaId replica, Func<T> use)
    {
        try
        {
            return use();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or DamagedPageException)
        {
            throw new JournalAccessException(PathOf(replica), failure);
        }
    }

    private IJournalStorage MediumOf(ReplicaId replica) =>
        media?.Invoke(PathOf(replica)) ?? new DirectoryStorage(PathOf(replica));

    private string PathOf(ReplicaId replica) =>
        _memberPath ?? ConfigFolder.JournalOf(options.Value.JournalDirectory, replica.Index);
}
