namespace OrleansPbft.Client;

/// <summary>Sends commands to the replicated service that manages the cluster's configuration.</summary>
/// <remarks>
/// Each method throws a <see cref="PbftException"/> if the call fails. If the replicas refuse a command, the
/// exception's message gives their reason.
/// </remarks>
/// <param name="current">Returns the configuration of the newest epoch that the client has verified.</param>
internal sealed class ConfigurationClient(IPbftClient client, Func<ClusterConfiguration> current)
{
    private readonly IPbftClient _service = client.For(IConfigurationService.ServiceName);

    public async Task<MemberRecord> ReadAsync(string member, CancellationToken cancellationToken) =>
        Decode(await _service.QueryAsync([new ReadMember(member).Encode()], cancellationToken));

    /// <summary>Reads all members' pending proposals.</summary>
    public async Task<ConfigurationProposal[]> ReadProposalsAsync(CancellationToken cancellationToken)
    {
        var records = await Task.WhenAll(current().Members.Select(member => ReadAsync(member.Name, cancellationToken)));
        return [.. records.Select(static memberRecord => memberRecord.Open).OfType<ConfigurationProposal>()];
    }

    public async Task<MemberRecord> SubmitAsync(ConfigurationCommand command, CancellationToken cancellationToken) =>
        Decode(await _service.SubmitAsync([command.Encode()], cancellationToken));

    /// <summary>
    /// Asks the cluster to replace a member's voting key. That begins a new epoch. The command is valid for one epoch
    /// only, so this method signs the command again if the epoch changes in the meantime.
    /// </summary>
    /// <param name="createKey">
    /// Creates the new key. Called at most once, after an ordered read has shown that the cluster has a quorum.
    /// </param>
    /// <param name="sign">Creates the command for an epoch, the new key and the agreed time.</param>
    public async Task RenewVotingKeyAsync(
        string member,
        Func<Task<ProvenKey>> createKey,
        Func<ClusterConfiguration, ProvenKey, Instant, RenewVotingKey> sign,
        CancellationToken cancellationToken
    )
    {
        var record = await SubmitAsync(new ReadMember(member), cancellationToken);
        if (record.FindRenewalObstacle(TimeOf(record)) is { } obstacle)
            throw new PbftOperationException(ExecutionStatus.Rejected, obstacle.ToString());
        var next = await createKey();
        while (true)
        {
            var epoch = current();
            try
            {
                await SubmitAsync(sign(epoch, next, TimeOf(record)), cancellationToken);
                return;
            }
            catch (PbftOperationException)
            {
                // The command may have failed because its epoch has ended. Only the next epoch can then answer this
                // ordered read, so afterwards the client knows whether the epoch has changed.
                record = await SubmitAsync(new ReadMember(member), cancellationToken);
                if (current().Epoch == epoch.Epoch)
                    throw;
            }
        }

        static Instant TimeOf(MemberRecord record) => new(record.Time!.Value);
    }

    /// <summary>Asks the cluster to advance to its next checkpoint, and returns the sequence number of this request.</summary>
    public async Task<SequenceNumber> RequestCheckpointAsync(string member, CancellationToken cancellationToken) =>
        (await _service.SubmitAsync([new RequestCheckpoint(member).Encode()], cancellationToken)).Sequence;

    private static MemberRecord Decode(BundleAnswer outcome)
    {
        try
        {
            return JsonSerializer.Deserialize(
                PbftOperationException.ThrowUnlessDone(outcome.Results[0]).Span,
                EpochJson.Answers.MemberRecord
            )!;
        }
        catch (JsonException)
        {
            throw new PbftFaultyClusterException(
                $"Replicas {outcome.Replicas} agreed on an answer that no correct replica gives."
            );
        }
    }
}
