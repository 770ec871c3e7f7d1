using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Checks that handlers see only committed requests, and that each outcome follows from their answers.</summary>
internal sealed class OutboxModel(EpochChecker checker, EpochReport report)
{
    private readonly Dictionary<string, SentRequest> _requests = [];

    public void Sent(string name, ScriptStep step, CommittedTransaction cause)
    {
        string[] members = [.. cause.Epoch.Members.Select(static member => member.Name)];
        var deadline = cause.Time + step.Time;
        _requests.Add(
            name,
            step.Kind == StepKind.AskMember
                ? new([members[step.Target % members.Length]], Needed: 1, deadline)
                : new(members, Needed: ((members.Length - 1) / 3) + 1, deadline)
        );
    }

    /// <summary>Notes that a member's handler has run.</summary>
    /// <param name="answer">Null for a refusal.</param>
    public void Handled(string name, Guid id, string member, int? answer)
    {
        checker.Require(
            _requests.TryGetValue(name, out var request) && request.Members.Contains(member),
            $"Outbox: {member} got the request {name}, which no committed transaction has sent to it."
        );
        RequireId(name, id);
        request.Given.Add((member, answer));
    }

    /// <summary>Notes that the cluster has told a member that its answer counts.</summary>
    public void Accepted(string name, string member, int? answer)
    {
        checker.Require(
            _requests[name].Accepted.TryAdd(member, answer),
            $"Outbox: two answers of {member} to {name} have counted."
        );
        RequireAnswersHonoured(name);
    }

    /// <summary>Checks what a callback has received.</summary>
    public void Ended(CommittedTransaction callback)
    {
        var name = callback.Record.Attempt.Name;
        var request = _requests[name];
        var result = request.Result = callback.Record.Outbox!;
        var remaining = Array.FindAll(request.Members, member => callback.Epoch.Find(member) is not null);
        var hasLostMember = remaining.Length < request.Members.Length;
        var isJustified = result.Status switch
        {
            OutboxStatus.Answered or OutboxStatus.Refused => result.Members.Distinct().Count() >= request.Needed
                && result.Members.All(member => request.Given.Contains((member, AnswerIn(result)))),
            OutboxStatus.Expired => callback.Time >= request.Deadline || remaining.Length < request.Needed,
            OutboxStatus.Disagreed => !CouldAgree(request, remaining),
            _ => false,
        };
        checker.Require(
            isJustified,
            $"Outbox: {name} has ended with {result}, after the answers {string.Join(", ", request.Given)}."
        );
        RequireId(name, result.Id);
        RequireAnswersHonoured(name);
        report.Count(Enum.Parse<GrainWitness>($"Outbox{result.Status}"));
        if (result.Members.Count > 1)
            report.Count(GrainWitness.OutboxDecidedBySeveral);
        if (hasLostMember && result.Status == OutboxStatus.Expired && request.Deadline is null)
            report.Count(GrainWitness.OutboxEndedByRemoval);
    }

    private static int? AnswerIn(OutboxResult<int> result) =>
        result.Status == OutboxStatus.Answered ? result.Answer : null;

    /// <summary>True if enough members have given one answer and no other, or have yet to answer.</summary>
    private static bool CouldAgree(SentRequest request, string[] members) =>
        request.Given.Count == 0
        || request.Given.Any(candidate =>
            members.Count(member =>
                !request.Given.Any(given => given.Member == member && given.Answer != candidate.Answer)
            ) >= request.Needed
        );

    private void RequireId(string name, Guid id) =>
        checker.Require((_requests[name].Id ??= id) == id, $"Outbox: the request {name} has had two ids.");

    /// <remarks>A member may learn that its answer counts before or after the callback has run.</remarks>
    private void RequireAnswersHonoured(string name)
    {
        var request = _requests[name];
        var deciding = request
            .Accepted.Values.GroupBy(static answer => answer)
            .FirstOrDefault(equal => equal.Count() >= request.Needed);
        if (deciding is not null && request.Result is { } result)
            checker.Require(
                result.Members.Count > 0 && AnswerIn(result) == deciding.Key,
                $"Outbox: {name} has ended with {result}, although enough other answers have counted."
            );
    }

    /// <param name="Needed">How many equal answers decide.</param>
    private sealed record SentRequest(string[] Members, int Needed, DateTimeOffset? Deadline)
    {
        public Guid? Id { get; set; }

        public HashSet<(string Member, int? Answer)> Given { get; } = [];

        public Dictionary<string, int?> Accepted { get; } = [];

        public OutboxResult<int>? Result { get; set; }
    }
}
