namespace OrleansPbft.ReplicatedGrains;

/// <summary>Accepts the answers of members to the requests of the <see cref="GrainOutbox"/>.</summary>
internal sealed class OutboxFeature : CheckedFeature
{
    private readonly Dictionary<(GrainClass Grain, string Name), Type?> _requestTypes = [];

    public static void ReadAnswers(StoredStateCheck check, GrainClass grain, string callback, StoredAnswer[] answers)
    {
        var codec = OutboxAnswers.CallbackOf(grain, callback).Answer;
        foreach (var answer in answers.Where(static answer => answer.Error is null))
        {
            if (answer.Read(check.Reader, codec).Answer.Error is { } error)
                check.Work.Add($"{check.Retired.Grain}.{callback} cannot use the answer of {answer.Member}. {error}");
        }
    }

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            nameof(GrainCall.IsWaiting) => ServiceJson.Encode(
                new OutboxStore(call.Transaction.State)
                    .Find(call.Argument<Guid>(0))
                    ?.Waiting.Contains(call.Required<string>(1)) == true
            ),
            nameof(GrainCall.Answer) when call.MayWrite => ServiceJson.Encode(
                OutboxAnswers.Accept(
                    call.Transaction,
                    call.Argument<Guid>(0),
                    call.Required<MemberAnswer>(1),
                    call.Required<byte[]>(2)
                )
            ),
            _ => null,
        };

    public override void FindLosses(StoredStateCheck check)
    {
        foreach (var request in new OutboxStore(check.State).All)
        {
            var loss = check.GoneTypes.Contains(request.Grain)
                ? $"there is no grain {request.Grain} any more. Wait for the answer, or cancel the request."
                : check.FindLoss(new(request.Grain, request.Key), grain => FindLoss(check, grain, request));
            if (loss is not null)
                check.Losses.TryAdd(
                    request.Grain,
                    $"{request.Grain}/{request.Key} has the waiting request {request.Name}, but {loss}"
                );
        }
    }

    private string? FindLoss(StoredStateCheck check, GrainClass grain, OutboxRequest request)
    {
        ReadAnswers(check, grain, request.Callback, request.Answers);
        if (FindType(grain, request) is not { } type)
            return $"its class is gone. If the class was renamed, give it [Alias(\"{request.Name}\")].";
        check.Reader.ReadPayload(grain.Codecs.Of(type), request.Data, "that");
        return null;
    }

    private Type? FindType(GrainClass grain, OutboxRequest request)
    {
        if (request.Class is { } name)
            return grain.KnownTypes.Find(name) is { } generic && OutboxHandler.NameOf(generic) == request.Name
                ? generic
                : null;
        if (!_requestTypes.TryGetValue((grain, request.Name), out var found))
            _requestTypes[(grain, request.Name)] = found = grain.KnownTypes.OfApplication.FirstOrDefault(type =>
                OutboxHandler.NameOf(type) == request.Name
            );
        return found;
    }
}
