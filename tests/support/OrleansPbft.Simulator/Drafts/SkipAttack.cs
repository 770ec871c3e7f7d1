using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>
/// f liars answer each draft first, and claim to have skipped a call, or endorse a wrong outcome. Correct replicas run
/// out of time at different calls. Drafts also have requests that were executed before, which all replicas skip.
/// </summary>
internal sealed class SkipAttack(DraftCluster cluster)
{
    /// <summary>No replica can finish the calls of the first clients. All other calls are sound.</summary>
    private const int BadClients = 3;

    private const int Batches = 120;

    /// <summary>A deferred call misses the next draft, and then the other clients' calls may each lead two drafts.</summary>
    private const int MaxBatchesForCall = 4 * DraftCluster.Clients;

    private readonly int[] _calledAt = new int[DraftCluster.Clients]; // in batches

    /// <summary>Checks that exactly the bad calls fail, and that no call is deferred again and again.</summary>
    /// <param name="overduePerMille">After how many of 1,000 calls a correct replica runs out of time.</param>
    public void Run(int overduePerMille)
    {
        var firstLiar = cluster.Size.Replicas - cluster.Size.MaxFaulty;
        for (var liar = firstLiar; liar < cluster.Size.Replicas; liar++)
            cluster.Replicas[liar].Behaviour = new Liar(cluster.ContextOf(liar), overduePerMille);
        cluster.Replicas[0].OrdersAgain = cluster.Random.Fork();
        cluster.TimingOf = (replica, client) =>
            new(
                TimeSpan.FromMilliseconds(replica < firstLiar ? 5 : 0),
                IsAbandoned: client < BadClients,
                IsLast: replica < firstLiar && cluster.Random.Chance(overduePerMille)
            );
        for (var client = 0; client < DraftCluster.Clients; client++)
            KeepCalling(client);

        while (cluster.Executed.Count < Batches)
        {
            cluster.Pass(TimeSpan.FromMilliseconds(10));
            DraftCluster.Require(cluster.View == View.Initial, "Liveness: the drafts take longer than a term.");
            DraftCluster.Require(
                cluster.Executed.Count - _calledAt.Min() <= MaxBatchesForCall,
                $"Liveness: a call has waited for more than {MaxBatchesForCall} batches."
            );
        }
    }

    private void KeepCalling(int client)
    {
        _calledAt[client] = cluster.Executed.Count;
        cluster.Call(client, status =>
        {
            DraftCluster.Require(
                client < BadClients ? status != ExecutionStatus.Done : status == ExecutionStatus.Done,
                $"Results: a call of client {client} has ended as {status}."
            );
            KeepCalling(client);
        });
    }

    /// <summary>Claims to have skipped each bad call. Sometimes it skips or falsifies an earlier call instead.</summary>
    private sealed class Liar(BehaviourContext context, int earlierPerMille) : Behaviour(context)
    {
        protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes) =>
            base.Distort(
                to,
                effect is { IsVote: false, Message: Endorsement truth } ? Effect.Broadcast(Falsify(truth)) : effect,
                envelopes
            );

        private Endorsement Falsify(Endorsement truth)
        {
            var isEarlier = Context.Random.Chance(earlierPerMille);
            var finished = isEarlier ? Context.Random.Between(0, truth.Chain.Length) : truth.Chain.Length;
            var chain = truth.Chain[..finished];
            byte[] outcome = isEarlier && Context.Random.Chance(500) ? [1] : [];
            for (var i = 0; i < DraftCluster.Clients; i++)
                chain = chain.Add(Endorsement.Extend(chain.LastOrDefault(truth.Base), outcome));
            return truth with { Chain = chain };
        }
    }
}
