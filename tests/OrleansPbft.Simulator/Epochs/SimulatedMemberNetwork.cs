using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Carries the questions of a silo's node to the other silos, and its commands to the cluster.</summary>
/// <remarks>Its tasks complete in events of virtual time, and continue on the node's scheduler.</remarks>
internal sealed class SimulatedMemberNetwork(EpochRun run, SimulatedSilo silo) : IMemberNetwork
{
    /// <remarks>
    /// Null for every third silo, which models an Orleans cluster, where silos have no links of their own.
    /// </remarks>
    public ReplicaSet? Linked =>
        silo.Number % 3 == 0 || silo.Replica is not { } own
            ? null
            : Reachable(own.File.Current)
                .Where(one => one.Epoch == own.Epoch && one != own)
                .Aggregate(ReplicaSet.Empty, static (all, one) => all.With(one.Id));

    public Task<ClusterFile> FollowAsync(EpochContext known, ReplicaId peer)
    {
        var asked = run.MemberOf(known.Configuration!, peer);
        return EpochSources.FollowAsync(known.File!, [AskAsync], CancellationToken.None);

        async Task<EpochCertificate[]> AskAsync(long from, CancellationToken cancellationToken)
        {
            var page =
                run.Thief is { } thief && run.Random.Chance(200) ? thief.ForgePage(from, mayBeginTrue: true)
                : Reaches(asked) && asked.Entered is { } file ? file.PageFrom(from)
                : [];
            await TravelAsync();
            return page.Length == 0 || silo.IsCutOff
                ? []
                : EpochCertificate.DecodePage(EpochCertificate.EncodePage(page));
        }
    }

    public async Task<IReadOnlyList<ReplicaStatusDocument>> ReadStatusAsync(ClusterFile file)
    {
        await TravelAsync();
        return
        [
            .. Reachable(file.Current).Select(static one => one.Host.Monitor.GetStatus() with { Epoch = one.Epoch }),
        ];
    }

    public async Task SubmitAsync(ConfigurationCommand command)
    {
        while (silo.Client.IsBusy) // a command from before the last crash may still be pending
            await TravelAsync();
        var answered = new TaskCompletionSource<OperationResult>();
        silo.Client.Submit(command, run.Administrators.IsLastConfirmation(), answered.SetResult);
        var result = await answered.Task;
        run.Report.Count(
            result.Status == ExecutionStatus.Done ? EpochWitness.SilosReady : EpochWitness.SilosReadyTooLate
        );
        PbftOperationException.ThrowUnlessDone(result);
    }

    public async Task<Proposal[]> ReadProposalsAsync()
    {
        await TravelAsync();
        return !silo.IsCutOff && run.Administrators.Furthest is { } furthest
            ?
            [
                .. furthest
                    .File.Current.Members.Select(one => furthest.Configuration.RecordOf(one.Name).Open)
                    .OfType<Proposal>(),
            ]
            : [];
    }

    private bool Reaches(SimulatedSilo other) => !silo.IsCutOff && !other.IsCutOff;

    private IEnumerable<ReplicaProbe> Reachable(ClusterConfiguration epoch) =>
        epoch
            .Members.Select(one => run.MemberNamed(one.Name))
            .Where(Reaches)
            .Select(static one => one.Replica)
            .OfType<ReplicaProbe>();

    private Task TravelAsync()
    {
        var arrived = new TaskCompletionSource();
        run.Time.After(TimeSpan.FromMilliseconds(run.Random.Between(1, 10)), arrived.SetResult);
        return arrived.Task;
    }
}
