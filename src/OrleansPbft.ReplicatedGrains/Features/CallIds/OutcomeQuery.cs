namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers <see cref="GrainCall.GetOutcome"/> from the row of an id. Nothing runs, and nothing is written.</summary>
/// <remarks>A read has no agreed time, so an expired row counts until it is swept. What it says is still true.</remarks>
internal sealed class OutcomeQuery(GrainTransaction transaction)
{
    /// <summary>The room for the id, for the rest of the answer, and for a signed outcome around it.</summary>
    private const int ReservedBytes = 2 << 10;

    private readonly ClientDirectory _clients = transaction.Clients;
    private readonly ProtocolOptions _options = transaction.Call!.Runner.Options;

    /// <inheritdoc cref="GrainCall.GetOutcome" path="/param"/>
    /// <exception cref="UnauthorizedAccessException">The asker may not learn of this caller's calls.</exception>
    public CallIdOutcome Answer(string id, string? client, string? user)
    {
        GrainMeter.Charge(2 * GrainPrices.StepsPerLookup);
        var signer =
            client is null ? transaction.Caller
            : ClientId.TryParse(client, out var parsed) ? parsed
            : _clients.FindHolder(client);
        user ??= transaction.User?.Name;
        var showsDetails = transaction.Caller is null || IsOwn(signer, user);
        if (!showsDetails)
            RequireAuthority(signer is { } known ? _clients.DomainOf(known) : Domain.In(client!));
        if (signer is not { } caller)
            throw new OperationRejectedException(
                "No key has that name. For the user of a server, name the server as the client, and then the user."
            );

        var ids = new IdempotencyStore(transaction.State, now: default);
        GrainCall call = new("", "", "", [], id, user is null ? null : new(user, []));
        var (status, data) =
            ids.FindOfAny([caller, .. CallIdFeature.FindPredecessors(transaction.Call!, caller, now: default)], call)
                is { } direct
                ? Read(direct)
            : user is null && ids.Find(IdempotencyStore.KeyOf(caller, call, isSigned: true)) is { } signed
                ? ReadSigned(signed)
            : (CallIdStatus.NotRecorded, null);
        CallIdOutcome bare = new(id, status, RetentionOf(caller)) { IsAbridged = status != CallIdStatus.NotRecorded };
        if (!showsDetails || data is not { } bytes)
            return bare;
        GrainMeter.Charge(bytes.Length);
        var whole =
            status == CallIdStatus.Done
                ? bare with
                {
                    Result = ServiceJson.Decode<JsonElement>(bytes.Span),
                }
                : bare with
                {
                    Reason = GrainClient.SplitDetails(Encoding.UTF8.GetString(bytes.Span)).Message,
                };
        return ServiceJson.Encode(whole).Length + ReservedBytes <= _options.MaxResultDataBytes
            ? whole with
            {
                IsAbridged = false,
            }
            : bare;
    }

    private static (CallIdStatus Status, ReadOnlyMemory<byte>? Data) Read(SpentId spent) =>
        spent.Kind switch
        {
            SpentIdKind.Failed => (CallIdStatus.Failed, spent.Result),
            SpentIdKind.Returned => (CallIdStatus.Done, spent.Result),
            _ => (CallIdStatus.Done, default(ReadOnlyMemory<byte>?)),
        };

    private static (CallIdStatus Status, ReadOnlyMemory<byte>? Data) ReadSigned(SpentId spent)
    {
        var (kind, result, _) = SignedOutcome.Read(spent.Result);
        return (kind == SignedCallStatus.Returned ? CallIdStatus.Done : CallIdStatus.Failed, result.Data);
    }

    private int RetentionOf(ClientId caller) =>
        _clients.FindStored(caller) is { IsRelayed: true }
            ? (int)SignedCallGuard.Retention.TotalSeconds
            : _options.CallIdRetentionSeconds;

    /// <remarks>A server reads the outcomes of its user only while it may act for that user, as with a repeated call.</remarks>
    private bool IsOwn(ClientId? signer, string? user)
    {
        if (signer != transaction.Caller || (transaction.User is { } asker && asker.Name != user))
            return false;
        if (user is not null)
            _clients.Admit(signer!.Value, transaction.ClientInfo?.Users, new(user, []));
        return true;
    }

    /// <remarks>The refusal is the same for a name that does not exist, so it tells a stranger nothing.</remarks>
    private void RequireAuthority(string? domain)
    {
        var (asker, authority) = (transaction.Caller!.Value, transaction.RoleAuthority);
        if (
            transaction.User is not null
            || !authority.Contains(asker)
            || (authority.DomainOf(asker) is { } own && own.Name != domain)
        )
            throw new UnauthorizedAccessException(
                $"{transaction.DescribeReader(asker)} may not ask for this caller's outcomes. Only the caller, the authority of its domain and a silo's operator may."
            );
    }
}
