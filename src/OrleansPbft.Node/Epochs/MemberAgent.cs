using System.Security.Cryptography;

namespace OrleansPbft.Node;

/// <summary>
/// Submits the configuration commands that need no administrator, on behalf of the member that runs this silo. The
/// commands declare the silo's program, and confirm that the silo is ready for a configuration proposal.
/// </summary>
internal sealed class MemberAgent(INodeEnvironment host, EpochManager epochs, NodeScheduler scheduler)
{
    private const int MaxLoggedChanges = 20;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, string> _lastLogged = []; // by subject, to avoid repeated log messages
    private readonly Dictionary<Digest, string?> _buildProblems = []; // by the digest of a configuration
    private Task _idle = Task.CompletedTask; // until it ends, there can be nothing to report
    private bool _isSafeToStop;

    public string Member => Folder.Member;

    /// <summary>The open configuration proposals, according to this silo's replica.</summary>
    public ConfigurationProposal[] Proposals =>
        epochs.Replica?.InspectService(
            static (ConfigurationService service) => service.HasEnded ? [] : service.Proposals.ToArray()
        )
        ?? [];

    private IMemberFolder Folder => host.Folder;

    public async Task RunAsync()
    {
        while (true)
        {
            await scheduler.Delay(Interval);
            await _idle;
            await TryReportAsync();
        }
    }

    private async Task TryReportAsync()
    {
        try
        {
            await ReportAsync(epochs.Cluster);
        }
        catch (Exception failure)
            when (failure
                    is PbftException
                        or IOException
                        or InvalidDataException
                        or DamagedStateException
                        or CryptographicException
                        or UnauthorizedAccessException
            )
        {
            // Refusals are normal, for example when the other members have just adopted a proposal without this silo.
            // A call without a connection or an answer fails only at its time-out, so that problem has lasted.
            var isUnexpected =
                failure
                is PbftNotListedException
                    or PbftConnectionException
                    or PbftTimeoutException
                    or not PbftException;
            var reason =
                failure is PbftNotListedException
                    ? $"The cluster does not list this silo's client key. Put the listed key in place of {ConfigFolder.ClientKey} in {Folder.Path}, and restart the silo. Or have another member run 'pbft keys allow' for it."
                    : failure.Message;
            if (IsNewMessage("", reason))
                host.Log.ReportFailed(isUnexpected ? LogLevel.Warning : LogLevel.Debug, reason);
            await scheduler.Delay(RetryDelay);
        }
    }

    private async Task ReportAsync(EpochContext cluster)
    {
        var current = cluster.Configuration!;
        if (epochs.Standing == MemberStanding.Removed)
        {
            await ReportSafeToStopAsync(cluster);
        }
        else if (current.Program.IsEmpty)
        {
            var program = ConfigurationChanges.Of(host.Program);
            var record = epochs.Replica?.InspectService(
                (ConfigurationService service) => service.HasEnded ? null : service.RecordOf(Member)
            );
            if (record is not null && record.Program != epochs.ProgramDigest)
                await host.Network.SubmitAsync(DeclareProgram.Of(current, record, program, Folder.Identity));
        }
        else if (cluster.Inactive is null)
        {
            if (epochs.Replica?.Gauges.State != nameof(ReplicaCondition.Normal))
                return;
            var proposals = Proposals;
            foreach (var proposal in proposals)
                LogApprovals(current, proposal);
            if (Array.FindAll(proposals, AwaitsThisSilo) is [_, ..] waiting)
                await ConfirmReadyAsync(current, waiting);
            else
                _idle = epochs.WaitForChangeAsync();
        }
        else if (epochs.Standing == MemberStanding.Voting)
        {
            // The silo runs no replica, for example because it was already restarted with a proposed program or
            // identity key. That proposal still needs this silo's confirmation, so read the proposals from the other
            // members.
            var open = await host.Network.ReadProposalsAsync();
            var runnable = open.Where(AwaitsThisSilo)
                .Where(proposal => current.Next(proposal.Changes).DescribeDifference(host.Program) is null);
            await ConfirmReadyAsync(current, runnable);
            await scheduler.Delay(RetryDelay);
        }
    }

    /// <summary>Administrators sign on their own machines, so no token and no request of theirs is in this silo's log.</summary>
    private void LogApprovals(ClusterConfiguration current, ConfigurationProposal proposal)
    {
        var approvals = string.Join(", ", proposal.Approvals);
        if (IsNewMessage($"approvals of {ConfigurationProposal.ProposerOf(proposal.Id)}", $"{proposal.Id} {approvals}"))
            host.Log.ProposalApproved(
                proposal.Id,
                approvals,
                string.Join("; ", proposal.Changes.Describe(current.Settings).Take(MaxLoggedChanges))
            );
    }

    private bool AwaitsThisSilo(ConfigurationProposal proposal) =>
        proposal.Round is not null && !proposal.Ready.Contains(Member);

    /// <summary>Confirms readiness for all proposals concurrently, so that one refusal delays no other proposal.</summary>
    private Task ConfirmReadyAsync(ClusterConfiguration current, IEnumerable<ConfigurationProposal> proposals) =>
        Task.WhenAll(
            proposals
                .Select(proposal => TrySignReady(current, proposal))
                .OfType<Respond>()
                .Select(ready => host.Network.SubmitAsync(ready))
        );

    private Respond? TrySignReady(ClusterConfiguration current, ConfigurationProposal proposal)
    {
        var next = current.Next(proposal.Changes);
        if (!ConfigurationRules.Staying(current, next).Contains(Member))
            return null;
        using var identity = Folder.LoadIdentityOf(next);
        if (FindObstacle(current, next, identity) is not { } obstacle)
            return Respond.Of(current, Member, proposal, ProposalResponse.Ready, identity!);
        if (IsNewMessage(ConfigurationProposal.ProposerOf(proposal.Id), proposal.Id + obstacle))
            host.Log.NotReady(proposal.Id, obstacle);
        return null;
    }

    private string? FindObstacle(ClusterConfiguration current, ClusterConfiguration next, KeyPair? identity)
    {
        if (identity is null)
            return $"The identity key {next.Find(Member)!.IdentityKey.Fingerprint} is not in {Folder.Path}. A new key belongs in {ConfigFolder.NextOf(ConfigFolder.IdentityKey)}.";
        if (
            next.DescribeDifference(host.Program) is not null
            && next.DescribeDifference(Folder.LoadNextProgram() ?? host.Program) is { } difference
        )
            return $"The proposed program is not installed here: {difference}. Install it, and run 'pbft cluster upgrade check'. "
                + $"That writes {ConfigFolder.NextProgram}, which must be in {Folder.Path}.";
        if (
            next.DescribeDifference(current.Program) is not null
            && NextProgram.FindOmitted(Folder.LoadNextProgram() ?? host.Program, next) is { } removal
        )
            return $"This member's check has consented to {removal}, which the proposal does not name. Run 'pbft cluster upgrade check' again. If that still lists it, the upgrade must be proposed again.";
        if (!_buildProblems.TryGetValue(next.Digest, out var problem))
            problem = _buildProblems[next.Digest] = epochs.TryBuild(next, identity);
        return problem;
    }

    /// <summary>
    /// Reports that a removed member may stop, once a quorum is running with the new configuration. Until then, the
    /// removed member may hold the only copy of the certificate that the others need to adopt that configuration.
    /// </summary>
    private async Task ReportSafeToStopAsync(EpochContext cluster)
    {
        if (_isSafeToStop || await epochs.CountWorkingAsync(cluster.File!) < cluster.Options.Cluster.Quorum)
            return;
        _isSafeToStop = true;
        host.Log.SafeToStop(cluster.Info.Epoch);
        host.OnSafeToStop();
    }

    private bool IsNewMessage(string subject, string message)
    {
        var isNew = _lastLogged.GetValueOrDefault(subject) != message;
        _lastLogged[subject] = message;
        return isNew;
    }
}
