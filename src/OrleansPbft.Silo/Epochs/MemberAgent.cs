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
/// Says to the cluster what a member's silo says without its administrator: which program it has, that it is ready for a
/// proposal, and that it has a new voting key.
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

    private readonly Lazy<ConfigurationClient> _client = new(() => new(services.GetRequiredService<SiloClient>()));
    private readonly Dictionary<string, string> _said = []; // the last sentence about each subject, so that the log does not repeat it
    private bool _isSafeToStop;

    /// <summary>The name of this silo's member.</summary>
    public string Member => folder.Member;

    /// <summary>The open proposals, as this silo's replica has them.</summary>
    public Proposal[] Proposals =>
        machines.TryInspect(
            static (ConfigurationService service) => service.HasEnded ? [] : service.Proposals.ToArray()
        ) ?? [];

    /// <summary>Has an epoch install a new voting key, and erase the old one.</summary>
    /// <returns>The new key.</returns>
    /// <exception cref="PbftException">The cluster refuses, or does not answer.</exception>
    public async Task<PublicKey> RenewVotingKeyAsync(CancellationToken cancellationToken)
    {
        var current = epochs.Cluster.Configuration!;
        if (host.Standing is not (MemberStanding.Voting or MemberStanding.Renewing))
            throw new PbftOperationException(OperationStatus.Rejected, epochs.Cluster.Inactive!);
        using var key = host.PrepareVotingKey();
        await _client.Value.SubmitAsync(
            RenewVotingKey.Of(current, current.Find(Member)!, key, folder.Identity),
            cancellationToken
        );
        return key.PublicKey;
    }

    protected override async ValueTask OnTickAsync(CancellationToken stop)
    {
        try
        {
            await SpeakAsync(epochs.Cluster, stop);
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
            var matters = host.Standing == MemberStanding.Renewing || failure is not PbftException;
            if (IsNews("", failure.Message))
                log.NotSaid(matters ? LogLevel.Warning : LogLevel.Debug, failure.Message);
            await Task.Delay(AfterRefusal, Time, stop);
        }
    }

    private async Task SpeakAsync(PbftCluster cluster, CancellationToken stop)
    {
        var current = cluster.Configuration!;
        if (host.Standing == MemberStanding.Renewing)
        {
            await RenewVotingKeyAsync(stop);
            await Task.Delay(AfterRefusal, Time, stop); // until this silo has heard of the epoch
        }
        else if (host.Standing == MemberStanding.Removed)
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
                await _client.Value.SubmitAsync(DeclareProgram.Of(current, Member, program, folder.Identity), stop);
        }
        else if (cluster.Inactive is null)
        {
            if (machines.Own?.Gauges.State == nameof(ReplicaCondition.Normal))
                await SayReadyAsync(current, Proposals, stop);
        }
        else if (host.Standing == MemberStanding.Voting && current.DescribeDifference(host.OwnProgram) is not null)
        {
            // It was restarted with the next program too early. The upgrade to that needs its word all the same.
            var open = await _client.Value.ReadProposalsAsync(current, stop);
            await SayReadyAsync(
                current,
                open.Where(one => current.Next(one.Changes).DescribeDifference(host.OwnProgram) is null),
                stop
            );
            await Task.Delay(AfterRefusal, Time, stop);
        }
    }

    /// <summary>Answers all at once, so that a faulty member's proposal which refuses the answer holds up no other.</summary>
    private Task<MemberRecord[]> SayReadyAsync(
        ClusterConfiguration current,
        IEnumerable<Proposal> proposals,
        CancellationToken stop
    ) =>
        Task.WhenAll(
            proposals
                .Where(one => !one.Ready.Contains(Member) && IsReady(current, one))
                .Select(one =>
                    _client.Value.SubmitAsync(
                        Respond.Of(current, Member, one, ProposalResponse.Ready, folder.Identity),
                        stop
                    )
                )
        );

    private bool IsReady(ClusterConfiguration current, Proposal proposal)
    {
        var next = current.Next(proposal.Changes);
        if (next.Find(Member) is not { } member)
            return false;
        var obstacle =
            member.IdentityKey != folder.Identity.PublicKey && member.IdentityKey != folder.NextIdentity
                ? $"The new identity key, {ConfigFolder.NextOf(ConfigFolder.IdentityKey)}, is not in {folder.Path}."
            : next.DescribeDifference(host.OwnProgram) is not null
            && next.DescribeDifference(NextProgram.Load(folder.Path) ?? host.OwnProgram) is { } difference
                ? $"The proposed program is not installed here: {difference}. Install it, and run 'pbft upgrade check'. "
                    + $"That writes {ConfigFolder.NextProgram}, which must be in {folder.Path}."
            : host.FindProblemWithOptions(next);
        if (obstacle is not null && IsNews(Proposal.ProposerOf(proposal.Id), proposal.Id + obstacle))
            log.NotReady(proposal.Id, obstacle);
        return obstacle is null;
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
