using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Client;

/// <summary>Sends commands to the service that has a cluster's configuration.</summary>
/// <remarks>Each method throws a <see cref="PbftException"/> as any call does, with the reason if the replicas refuse.</remarks>
internal sealed class ConfigurationClient(IPbftClient client)
{
    private readonly IPbftClient _service = client.For(IConfigurationService.ServiceName);

    public async Task<MemberRecord> ReadAsync(string member, CancellationToken cancellationToken) =>
        Decode(await _service.QueryAsync([new ReadMember(member).Encode()], cancellationToken));

    /// <summary>Reads the open proposals of all members.</summary>
    public async Task<Proposal[]> ReadProposalsAsync(ClusterConfiguration current, CancellationToken cancellationToken)
    {
        var records = await Task.WhenAll(current.Members.Select(one => ReadAsync(one.Name, cancellationToken)));
        return [.. records.Select(static one => one.Open).OfType<Proposal>()];
    }

    public async Task<MemberRecord> SubmitAsync(ConfigurationCommand command, CancellationToken cancellationToken) =>
        Decode(await _service.SubmitAsync([command.Encode()], cancellationToken));

    /// <summary>Has the cluster go on to its next checkpoint, and returns the sequence number of this request.</summary>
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
