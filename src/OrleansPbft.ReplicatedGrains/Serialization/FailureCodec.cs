namespace OrleansPbft.ReplicatedGrains;

/// <summary>Carries a <see cref="PbftException"/> through Orleans. It is here because callers need not have the server's package.</summary>
[GenerateSerializer]
[Alias("OrleansPbft.PbftException")]
internal struct FailureSurrogate
{
    [Id(0)]
    public string Code;

    [Id(1)]
    public string Message;

    [Id(2)]
    public bool MayHaveExecuted;

    [Id(3)]
    public TimeSpan RetryAfter;

    [Id(5)]
    public long Sequence;

    [Id(6)]
    public ExecutionStatus Status;

    [Id(7)]
    public int? HttpStatus;

    [Id(8)]
    public string? ResumeAfter;

    [Id(9)]
    public long? LedgerIndex;

    /// <summary>The JSON of the <see cref="ExceptionDetails"/>, from which the caller rebuilds a grain's exception.</summary>
    [Id(10)]
    public byte[]? Details;

    [Id(11)]
    public string? Token;

    [Id(13)]
    public string? CallId;

    [Id(14)]
    public bool IsFinal;
}

[RegisterSerializer]
internal sealed class FailureCodec(IValueSerializer<FailureSurrogate> serializer)
    : GeneralizedReferenceTypeSurrogateCodec<PbftException, FailureSurrogate>(serializer)
{
    public override void ConvertToSurrogate(PbftException value, ref FailureSurrogate surrogate) =>
        surrogate = new()
        {
            Code = value.Code,
            Message = value.Message,
            MayHaveExecuted = value.MayHaveExecuted,
            RetryAfter = value is PbftBusyException busy ? busy.RetryAfter : default,
            Sequence = value is PbftResultDroppedException dropped ? dropped.Sequence.Value : default,
            Status = value is PbftOperationException operation ? operation.Status : default,
            HttpStatus = (value as PbftRefusedException)?.StatusCode,
            ResumeAfter = (value as PbftEventsExpiredException)?.ResumeAfter.ToString(),
            Token = (value as PbftOutcomeUnknownException)?.Token,
            CallId = (value as PbftOutcomeUnknownException)?.CallId,
            IsFinal = value.IsFinal,
            LedgerIndex = (value as PbftNoReceiptException)?.LedgerIndex,
            Details = value is PbftOperationException { Details: { } details } ? ServiceJson.Encode(details) : null,
        };

    public override PbftException ConvertFromSurrogate(ref FailureSurrogate surrogate)
    {
        var failure = Create(surrogate);
        failure.IsFinal = surrogate.IsFinal;
        return failure;
    }

    private static PbftException Create(in FailureSurrogate surrogate) =>
        surrogate.Code switch
        {
            // A silo may give any code.
            var code when surrogate.HttpStatus is { } status => new PbftRefusedException(
                status,
                code,
                surrogate.Message
            ),
            "busy" => new PbftBusyException(surrogate.Message, surrogate.RetryAfter, surrogate.MayHaveExecuted),
            "no-quorum" => new PbftTimeoutException(surrogate.Message, surrogate.MayHaveExecuted),
            "session-lost" => new PbftSessionLostException(surrogate.Message),
            "result-dropped" => new PbftResultDroppedException(surrogate.Message, new(surrogate.Sequence)),
            "result-unreadable" => new PbftResultUnreadableException(surrogate.Message),
            "call-id-conflict" => new PbftCallIdConflictException(surrogate.Message),
            "call-expired" => new PbftCallExpiredException(surrogate.CallId!, surrogate.Message),
            "outcome-unknown" => new PbftOutcomeUnknownException(surrogate.CallId!, surrogate.Message)
            {
                Token = surrogate.Token,
            },
            "index-not-ready" => new PbftIndexNotReadyException(surrogate.Message),
            "migration-pending" => new PbftMigrationPendingException(surrogate.Message),
            "faulty-cluster" => new PbftFaultyClusterException(surrogate.Message),
            "events-expired" => new PbftEventsExpiredException(
                EventPosition.Parse(surrogate.ResumeAfter!),
                surrogate.Message
            ),
            "no-receipt" => new PbftNoReceiptException(surrogate.LedgerIndex, surrogate.Message),
            "retired-keys" => new PbftRetiredKeysException(surrogate.Message),
            "sealing" => new PbftSealingException(surrogate.Message),
            "not-listed" => new PbftNotListedException(surrogate.Message, surrogate.MayHaveExecuted),
            "rejected" or "failed" or "not-agreed" or "not-executed" or "not-finished" => new PbftOperationException(
                surrogate.Status,
                surrogate.Message
            )
            {
                Details = surrogate.Details is { } details ? ServiceJson.DecodeAnswer<ExceptionDetails>(details) : null,
            },
            _ => new PbftConnectionException(surrogate.Message, surrogate.MayHaveExecuted),
        };
}
