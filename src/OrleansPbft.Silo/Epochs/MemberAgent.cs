using System.Security.Cryptography;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Journal;
using OrleansPbft.Silo.Clients;
using OrleansPbft.Silo.Hosts;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo.Epochs;

/// <summary>
/// Says to the cluster what a member's silo says without its administrator: which program it has, and that it is ready
/// for a proposal.
/// </summary>
internal sealed class MemberAgent(
    MemberHost host,
    CurrentEpoch epochs,
    MachineHosts machines,
    ReplicaFolder folder,
    IServiceProvider services,
    IHostApplicationLifetime lifetime,
    TimeProvider time,
    ILogger<MemberAgent> log
) : PeriodicService(Interval, time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan AfterRefusal = TimeSpan.FromSeconds(2);

    private readonly Lazy<ConfigurationClient> _client = new(() =>
        new(services.GetRequiredService<SiloClient>(), () => epochs.Cluster.Configuration!)
    );
    private readonly Dictionary<string, string> _said = []; // the last sentence about each subject, so that the log does not repeat it
    private readonly Dictionary<Digest, string?> _built = []; // why each approved configuration cannot be built
    private bool _isSafeToStop;

    /// <summary>The name of this silo's member.</summary>
    public string Member => folder.Member;

    /// <summary>The open proposals, as this silo's replica has them.</summary>
    public Proposal[] Proposals =>
        machines.TryInspect(
            static (ConfigurationService service) => service.HasEnded ? [] : service.Proposals.ToArray()
        ) ?? [];

    protected override async ValueTask OnTickAsync(CancellationToken stop)
    {
        try
        {
            await SpeakAsync(epochs.Value, stop);
        }
        catch (Exception failure)
            when (failure
                    is PbftException
                        or IOException
                        or InvalidDataException
                        or DamagedPageException
                        or CryptographicException
                        or UnauthorizedAccessException
            )
        {
            // Other refusals are usual, such as when the others have just decided without this silo.
            var matters = failure is not PbftException;
            if (IsNews("", failure.Message))
                log.NotSaid(matters ? LogLevel.Warning : LogLevel.Debug, failure.Message);
            await Task.Delay(AfterRefusal, Time, stop);
        }
    }

    private async Task SpeakAsync(SiloEpoch epoch, CancellationToken stop)
    {
        var (cluster, current) = (epoch.Cluster, epoch.Cluster.Configuration!);
        if (epoch.Standing == MemberStanding.Removed)
        {
            await ReportSafeToStopAsync(cluster, stop);
        }
        else if (current.Program.IsEmpty)
        {
            var program = ConfigurationChanges.Of(host.OwnProgram);
            if (
                machines.TryInspect(
                    (ConfigurationService service) => service.HasEnded ? null : service.RecordOf(Member)
                )
                    is { } record
                && record.Program != host.ProgramDigest
            )
                await _client.Value.SubmitAsync(DeclareProgram.Of(current, record, program, folder.Identity), stop);
        }
        else if (cluster.Inactive is null)
        {
            if (machines.Own?.Gauges.State == nameof(ReplicaCondition.Normal))
                await SayReadyAsync(current, Proposals, stop);
        }
        else if (epoch.Standing == MemberStanding.Voting)
        {
            // It was restarted with the next program or identity key. The proposal of that needs its word all the same.
            var open = await _client.Value.ReadProposalsAsync(stop);
            await SayReadyAsync(
                current,
                open.Where(one =>
                    one.Round is not null && current.Next(one.Changes).DescribeDifference(host.OwnProgram) is null
                ),
                stop
            );
            await Task.Delay(AfterRefusal, Time, stop);
        }
    }

    /// <summary>Answers all at once, so that a proposal which refuses the answer holds up no other.</summary>
    private Task<MemberRecord[]> SayReadyAsync(
        ClusterConfiguration current,
        IEnumerable<Proposal> proposals,
        CancellationToken stop
    ) =>
        Task.WhenAll(
            proposals
                .Where(one => one.Round is not null && !one.Ready.Contains(Member))
                .Select(one => TrySignReady(current, one))
                .OfType<Respond>()
                .Select(ready => _client.Value.SubmitAsync(ready, stop))
        );

    private Respond? TrySignReady(ClusterConfiguration current, Proposal proposal)
    {
        var next = current.Next(proposal.Changes);
        if (!ConfigurationRules.Staying(current, next).Contains(Member))
            return null;
        using var identity = folder.LoadIdentityOf(next);
        if (FindObstacle(next, identity) is not { } obstacle)
            return Respond.Of(current, Member, proposal, ProposalResponse.Ready, identity!);
        if (IsNews(Proposal.ProposerOf(proposal.Id), proposal.Id + obstacle))
            log.NotReady(proposal.Id, obstacle);
        return null;
    }

    private string? FindObstacle(ClusterConfiguration next, KeyPair? identity)
    {
        if (identity is null)
            return $"The identity key {next.Find(Member)!.IdentityKey.Fingerprint} is not in {folder.Path}. A new one belongs into {ConfigFolder.NextOf(ConfigFolder.IdentityKey)}.";
        if (
            next.DescribeDifference(host.OwnProgram) is not null
            && next.DescribeDifference(NextProgram.Load(folder.Path) ?? host.OwnProgram) is { } difference
        )
            return $"The proposed program is not installed here: {difference}. Install it, and run 'pbft cluster upgrade check'. "
                + $"That writes {ConfigFolder.NextProgram}, which must be in {folder.Path}.";
        if (!_built.TryGetValue(next.Digest, out var problem))
            problem = _built[next.Digest] = host.TryBuild(next, identity);
        return problem;
    }

    /// <summary>A removed member may be the only one with the certificate, until a quorum of the new members has it.</summary>
    private async Task ReportSafeToStopAsync(PbftCluster cluster, CancellationToken stop)
    {
        if (_isSafeToStop || await host.CountWorkingAsync(cluster.File!, stop) < cluster.Options.Cluster.Quorum)
            return;
        _isSafeToStop = true;
        log.SafeToStop(cluster.Info.Epoch);
        // The others refuse its key now, and no silo can join an Orleans cluster without reaching all that are in it.
        if (services.GetService<SharedClusterFile>() is not null)
            lifetime.StopApplication();
    }

    private bool IsNews(string subject, string sentence)
    {
        var isNews = _said.GetValueOrDefault(subject) != sentence;
        _said[subject] = sentence;
        return isNews;
    }
}
