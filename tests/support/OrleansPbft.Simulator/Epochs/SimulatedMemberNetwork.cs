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
                .Where(replica => replica.Epoch == own.Epoch && replica != own)
                .Aggregate(ReplicaSet.Empty, static (all, replica) => all.With(replica.Id));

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
            .. Reachable(file.Current)
                .Select(static replica => replica.Host.Monitor.GetStatus() with { Epoch = replica.Epoch }),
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

    public async Task<ConfigurationProposal[]> ReadProposalsAsync()
    {
        await TravelAsync();
        return !silo.IsCutOff && run.Administrators.Furthest is { } furthest
            ?
            [
                .. furthest
                    .File.Current.Members.Select(member => furthest.Configuration.RecordOf(member.Name).Open)
                    .OfType<ConfigurationProposal>(),
            ]
            : [];
    }

    private bool Reaches(SimulatedSilo other) => !silo.IsCutOff && !other.IsCutOff;

    private IEnumerable<ReplicaProbe> Reachable(ClusterConfiguration epoch) =>
        epoch
            .Members.Select(member => run.MemberNamed(member.Name))
            .Where(Reaches)
            .Select(static silo => silo.Replica)
            .OfType<ReplicaProbe>();

    private Task TravelAsync()
    {
        var arrived = new TaskCompletionSource();
        run.Time.After(TimeSpan.FromMilliseconds(run.Random.Between(1, 10)), arrived.SetResult);
        return arrived.Task;
    }
}
