using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>Sends commands to the service that has a cluster's configuration.</summary>
/// <remarks>
/// Each method throws a <see cref="PbftException"/> as any call does, with the reason if the replicas refuse.
/// </remarks>
/// <param name="current">Gets the newest epoch that the client has followed.</param>
internal sealed class ConfigurationClient(IPbftClient client, Func<ClusterConfiguration> current)
{
    private readonly IPbftClient _service = client.For(IConfigurationService.ServiceName);

    public async Task<MemberRecord> ReadAsync(string member, CancellationToken cancellationToken) =>
        Decode(await _service.QueryAsync([new ReadMember(member).Encode()], cancellationToken));

    /// <summary>Reads the open proposals of all members.</summary>
    public async Task<Proposal[]> ReadProposalsAsync(CancellationToken cancellationToken)
    {
        var records = await Task.WhenAll(current().Members.Select(one => ReadAsync(one.Name, cancellationToken)));
        return [.. records.Select(static one => one.Open).OfType<Proposal>()];
    }

    public async Task<MemberRecord> SubmitAsync(ConfigurationCommand command, CancellationToken cancellationToken) =>
        Decode(await _service.SubmitAsync([command.Encode()], cancellationToken));

    /// <summary>
    /// Has an epoch replace a member's voting key. If the epoch changes meanwhile, it signs the request again.
    /// </summary>
    /// <param name="createKey">
    /// Makes the new key. It is called once, and only after a quorum has shown that it works.
    /// </param>
    public async Task RenewVotingKeyAsync(
        string member,
        KeyPair admin,
        Func<Task<ProvenKey>> createKey,
        CancellationToken cancellationToken
    )
    {
        var record = await SubmitAsync(new ReadMember(member), cancellationToken);
        if (record.FindRenewalObstacle(TimeOf(record)) is { } obstacle)
            throw new PbftOperationException(OperationStatus.Rejected, obstacle);
        var next = await createKey();
        while (true)
        {
            var epoch = current();
            try
            {
                await SubmitAsync(RenewVotingKey.Of(epoch, member, next, TimeOf(record), admin), cancellationToken);
                return;
            }
            catch (PbftOperationException)
            {
                // If the epoch has ended, only the next one answers this.
                record = await SubmitAsync(new ReadMember(member), cancellationToken);
                if (current().Epoch == epoch.Epoch)
                    throw;
            }
        }

        static Instant TimeOf(MemberRecord record) => new(record.Time!.Value);
    }

    /// <summary>
    /// Has the cluster go on to its next checkpoint, and returns the sequence number of this request.
    /// </summary>
    public async Task<SequenceNumber> RequestCheckpointAsync(string member, CancellationToken cancellationToken) =>
        (await _service.SubmitAsync([new RequestCheckpoint(member).Encode()], cancellationToken)).Sequence;

    private static MemberRecord Decode(BundleOutcome outcome)
    {
        try
        {
            return MemberRecord.Decode(PbftOperationException.ThrowUnlessDone(outcome.Results[0]).Span);
        }
        catch (JsonException)
        {
            throw new PbftFaultyClusterException(
                $"Replicas {outcome.Replicas} agreed on an answer that no correct replica gives."
            );
        }
    }
}
