using System.Security.Cryptography;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>
/// Submits the commands that need no administrator: which program this silo has, and that it is ready for a proposal.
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
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    private readonly Lazy<ConfigurationClient> _client = new(() =>
        new(services.GetRequiredService<SiloClient>(), () => epochs.Cluster.Configuration!)
    );
    private readonly Dictionary<string, string> _lastLogged = []; // by subject, so that the log does not repeat it
    private readonly Dictionary<Digest, string?> _buildProblems = []; // by the digest of a configuration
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
            await ReportAsync(epochs.Value, stop);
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
            // Refusals are usual, such as when the others have just decided without this silo.
            var isUnexpected = failure is not PbftException;
            if (IsNewMessage("", failure.Message))
                log.ReportFailed(isUnexpected ? LogLevel.Warning : LogLevel.Debug, failure.Message);
            await Task.Delay(RetryDelay, Time, stop);
        }
    }

    private async Task ReportAsync(SiloEpoch epoch, CancellationToken stop)
    {
        var (cluster, current) = (epoch.Cluster, epoch.Cluster.Configuration!);
        if (epoch.Standing == MemberStanding.Removed)
        {
            await ReportSafeToStopAsync(cluster, stop);
        }
        else if (current.Program.IsEmpty)
        {
            var program = ConfigurationChanges.Of(host.OwnProgram);
            var record = machines.TryInspect(
                (ConfigurationService service) => service.HasEnded ? null : service.RecordOf(Member)
            );
            if (record is not null && record.Program != host.ProgramDigest)
                await _client.Value.SubmitAsync(DeclareProgram.Of(current, record, program, folder.Identity), stop);
        }
        else if (cluster.Inactive is null)
        {
            if (machines.Own?.Gauges.State == nameof(ReplicaCondition.Normal))
                await ConfirmReadyAsync(current, Proposals.Where(AwaitsThisSilo), stop);
        }
        else if (epoch.Standing == MemberStanding.Voting)
        {
            // It was restarted with the next program or identity key. That proposal still needs its confirmation.
            var open = await _client.Value.ReadProposalsAsync(stop);
            var runnable = open.Where(AwaitsThisSilo)
                .Where(one => current.Next(one.Changes).DescribeDifference(host.OwnProgram) is null);
            await ConfirmReadyAsync(current, runnable, stop);
            await Task.Delay(RetryDelay, Time, stop);
        }
    }

    private bool AwaitsThisSilo(Proposal proposal) => proposal.Round is not null && !proposal.Ready.Contains(Member);

    /// <summary>Confirms all at once, so that one refusal delays no other proposal.</summary>
    private Task<MemberRecord[]> ConfirmReadyAsync(
        ClusterConfiguration current,
        IEnumerable<Proposal> proposals,
        CancellationToken stop
    ) =>
        Task.WhenAll(
            proposals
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
        if (IsNewMessage(Proposal.ProposerOf(proposal.Id), proposal.Id + obstacle))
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
        if (!_buildProblems.TryGetValue(next.Digest, out var problem))
            problem = _buildProblems[next.Digest] = host.TryBuild(next, identity);
        return problem;
    }

    /// <summary>
    /// A removed member may be the only one with the certificate, until a quorum of the new members has it.
    /// </summary>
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

    private bool IsNewMessage(string subject, string message)
    {
        var isNew = _lastLogged.GetValueOrDefault(subject) != message;
        _lastLogged[subject] = message;
        return isNew;
    }
}
