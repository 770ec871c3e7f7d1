namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a member reports about a request that a grain has put in the outbox.</summary>
/// <param name="Text">The JSON of the answer for <see cref="OutboxStatus.Answered"/>; otherwise the reason.</param>
internal sealed record MemberAnswer(string Member, OutboxStatus Status, string Text)
{
    /// <summary>The bytes that the member signs to authenticate its answer.</summary>
    public SigningInput InputFor(Guid request) => SigningInput.OutboxAnswer(request, ServiceJson.Encode(this));

    public bool IsSigned(MemberKeys members, Guid request, byte[] signature) =>
        members.HasSigned(Member, InputFor(request), signature);
}

/// <summary>Takes the answers of members, and passes them to the callbacks of grains.</summary>
internal static class OutboxAnswers
{
    /// <summary>JSON takes up to six characters for a stored byte, as in <c>\u003C</c>.</summary>
    private const int MaxJsonChars = 6 * OutboxStore.MaxValueBytes;

    /// <summary>An answer that fits can be larger as <see cref="StoredAnswer.IsJson"/>, where bytes are in Base64.</summary>
    private const int MaxStoredJsonBytes = 2 * OutboxStore.MaxValueBytes;

    /// <summary>Gets a grain's method that takes an <see cref="OutboxResult{TAnswer}"/>.</summary>
    /// <inheritdoc cref="GrainCallbacks.Get"/>
    public static (MethodInfo Method, Codec Answer) CallbackOf(GrainClass grain, string name)
    {
        var method = grain.Callbacks.Get(name, parameters: 1);
        return
            method.GetParameters()[0].ParameterType is { IsGenericType: true } result
            && result.GetGenericTypeDefinition() == typeof(OutboxResult<>)
            ? (method, grain.Codecs.Of(result.GenericTypeArguments[0]))
            : throw new OperationRejectedException($"{grain.Type.Name}.{name} must take an OutboxResult");
    }

    /// <summary>Records a member's answer. Returns false if the request is not waiting for that member.</summary>
    /// <exception cref="OperationRejectedException">
    /// The signature is invalid, or the answer is malformed or cannot be deserialized.
    /// </exception>
    public static bool Accept(GrainTransaction transaction, Guid id, MemberAnswer answer, byte[] signature)
    {
        var store = new OutboxStore(transaction.State);
        if (store.Find(id) is not { } request || !request.Waiting.Contains(answer.Member))
            return false;
        GrainMeter.Charge(GrainPrices.StepsPerSignature);
        if (!answer.IsSigned(transaction.Members, id, signature))
            throw new OperationRejectedException($"The answer is not signed with the voting key of {answer.Member}.");
        var maxChars = answer.Status switch
        {
            OutboxStatus.Answered => MaxJsonChars,
            OutboxStatus.Refused or OutboxStatus.AnswerUnusable or OutboxStatus.Cancelled => OutboxStore.MaxValueBytes,
            _ => throw new OperationRejectedException($"A member cannot report the status {answer.Status}."),
        };
        if (answer.Text.Length > maxChars)
            throw new OperationRejectedException($"The answer has more than {maxChars} characters.");
        var answers = Normalize(transaction, request, answer);
        transaction.Ordered.IsExemptFromQuota = true; // the request was accepted earlier
        transaction.Ordered.ChargeTo(WorkOrigin.Parse(request.Origin)?.Member); // who is credited when the callback runs
        transaction.Ordered.Effects |= OperationEffects.ChangedOutbox | OperationEffects.Scheduled;
        store.StopWaiting(request with { Answers = answers }, answer.Member, transaction.Timestamp);
        return true;
    }

    public static Task Deliver(GrainActivation grain, OutboxCallback callback)
    {
        var (method, codec) = CallbackOf(grain.Class, callback.Name);
        var (first, answer) = callback.Answers is [var stored, ..]
            ? stored.Read(grain.Transaction.Reader, codec)
            : default;
        var status = (OutboxStatus)(first?.Status ?? callback.Status);
        string[] members = [.. callback.Answers.Select(static reply => reply.Member)];
        return GrainCallbacks.Invoke(
            method,
            grain.Instance,
            Activator.CreateInstance(
                method.GetParameters()[0].ParameterType,
                BindingFlags.Instance | BindingFlags.NonPublic,
                binder: null,
                [callback.Id, status, answer, first?.Error, members],
                culture: null
            )
        );
    }

    /// <summary>Returns an answer and its value, or an unusable answer in place of JSON that the type cannot read.</summary>
    /// <remarks>Otherwise a faulty member could block the answers of others, and the upgrade that restores the callback.</remarks>
    /// <exception cref="OperationRejectedException">An earlier version could read the value, and this one cannot.</exception>
    public static (StoredAnswer Answer, object? Value) Read(this StoredAnswer stored, ValueReader reader, Codec codec)
    {
        try
        {
            var use = stored.IsJson ? ValueUse.Json : ValueUse.Message;
            reader = stored.IsJson ? RefusingSealed(reader) : reader;
            return (
                stored,
                stored.Error is null ? reader.ReadStored(codec, stored.Value.Bytes, use, "The answer") : null
            );
        }
        catch (Exception failure) when (stored.IsJson && !ReplicatedState.IsOfThisMachine(failure))
        {
            return (
                new(stored.Member, AnswerStatus.AnswerUnusable, Payload.Null, FailureText.Shorten(Describe(failure))),
                null
            );
        }
    }

    /// <summary>An answer has no caller, so a member could pass off anybody's value.</summary>
    private static ValueReader RefusingSealed(ValueReader reader) =>
        reader with
        {
            CheckSealed = static _ => throw new CodecException("is sealed. Send a sealed value in a call instead."),
        };

    /// <summary>Describes a failure alike at each replica.</summary>
    private static string Describe(Exception failure) =>
        failure is OperationRejectedException
            ? failure.Message
            : $"Reading the answer has failed with {failure.GetType().Name}.";

    /// <summary>
    /// Returns a request's answers with a new answer, each as the current class writes it. This gives equal values equal
    /// bytes, also if an upgrade came between them, and proves that the grain can read the new answer.
    /// </summary>
    /// <remarks>If an upgrade has removed the callback, all are kept as JSON for a version that has it again.</remarks>
    private static StoredAnswer[] Normalize(GrainTransaction transaction, OutboxRequest request, MemberAnswer answer)
    {
        if (answer.Status != OutboxStatus.Answered)
            return [.. request.Answers, new(answer.Member, (AnswerStatus)answer.Status, Payload.Null, answer.Text)];
        var codec =
            transaction.Classes.Find(request.Grain) is { } grain
            && grain.Callbacks.FindInput(request.Callback) is var (input, parameter)
            && parameter.ParameterType != input
                ? grain.Codecs.Of(input)
                : null;
        try
        {
            var json = Encoding.UTF8.GetBytes(answer.Text);
            var stored = codec is null
                ? StoredAnswer.FromJson(answer.Member, json)
                : Store(answer.Member, RefusingSealed(transaction.Reader).ReadAll(codec, json, "The answer"));
            OutboxStore.RequireFits(
                stored.Value,
                "The answer",
                stored.IsJson ? MaxStoredJsonBytes : OutboxStore.MaxValueBytes
            );
            return [.. request.Answers.Select(Rewrite), stored];
        }
        catch (Exception failure)
            when (failure is not OperationRejectedException && !ReplicatedState.IsOfThisMachine(failure))
        {
            throw new OperationRejectedException(Describe(failure), failure);
        }

        StoredAnswer Rewrite(StoredAnswer earlier)
        {
            if (codec is null)
                return earlier is { Error: null, IsJson: false }
                    ? StoredAnswer.FromJson(earlier.Member, StoredForm.ToJson(earlier.Value.Bytes, dropsLabels: true))
                    : earlier;
            var (read, value) = earlier.Read(transaction.Reader, codec);
            return read.Error is null ? Store(read.Member, value) : read;
        }

        StoredAnswer Store(string member, object? value) =>
            new(member, AnswerStatus.Answered, ValueWriter.ToPayload(codec!, value, "The answer"), Error: null);
    }
}
