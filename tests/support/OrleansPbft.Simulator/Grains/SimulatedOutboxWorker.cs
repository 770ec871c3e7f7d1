using OrleansPbft.Client;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Answers the requests that wait for a member in its own replica's outbox, which may be out of date.</summary>
/// <remarks>A faulty member lies, repeats its answers, and answers in the names of others.</remarks>
internal sealed class SimulatedOutboxWorker(EpochRun run, SimulatedSilo silo, EpochClient client, OutboxModel model)
{
    /// <summary>All faulty members tell the same lie.</summary>
    private const int FalseAnswer = -1;

    private const int MaxAnswersAtOnce = 16;

    public void Tick(ReplicaProbe replica)
    {
        if (client.IsBusy)
            return;
        var isFaulty = replica.IsFaulty || (!run.IsHealed && run.Faulty.Contains(replica.Epoch, silo));
        Answer[] answers =
        [
            .. replica.Grains!.ReadOutbox().SelectMany(request => Handle(request, isFaulty)).Take(MaxAnswersAtOnce),
        ];
        if (answers is [])
            return;
        client.Call(GrainCall.Service, answers.Select(answer => Encode(answer, run.Keys[replica.Key])), (results, _) =>
        {
            foreach (var (answer, result) in answers.Zip(results))
                Check(answer, result, replica.Key);
        });
    }

    private static byte[] Encode(Answer answer, KeyPair key)
    {
        MemberAnswer sent = answer.Value is { } value
            ? new(answer.Member, OutboxStatus.Answered, $"{value}")
            : new(answer.Member, OutboxStatus.Refused, "No.");

        // ECDSA is randomized, and JSON escapes a plus sign. The size of a request must follow from the seed.
        while (true)
        {
            var signature = sent.InputFor(answer.Id).Sign(key);
            if (!Convert.ToBase64String(signature).Contains('+'))
                return GrainCall.Answer(answer.Id, sent, signature).Encode();
        }
    }

    private Answer[] Handle(OutboxRequest request, bool isFaulty)
    {
        var codec = Codecs.For(typeof(Question).Assembly).Of<Question>();
        var question = (Question)new ValueReader(References: null).ReadPayload(codec, request.Data, "The request")!;
        if (question.Handling == Handling.AnswerLate && !run.IsHealed)
            return [];
        int? value = question.Handling switch
        {
            _ when isFaulty => FalseAnswer,
            Handling.Refuse => null,
            Handling.Differ => silo.Number,
            _ => question.Name.Length,
        };
        model.Handled(question.Name, request.Id, silo.Name, value);
        var answer = new Answer(request.Id, question.Name, silo.Name, value);
        if (!isFaulty)
            return [answer];
        run.Report.Count(GrainWitness.FalseAnswers);
        return
        [
            .. request
                .Waiting.Where(member => member != silo.Name)
                .Take(1)
                .Select(member => answer with { Member = member }),
            answer,
            answer,
        ];
    }

    private void Check(Answer answer, OperationResult result, PublicKey key)
    {
        if (result.Status == ExecutionStatus.Done && result.Data.Span.SequenceEqual("true"u8))
        {
            run.Checker.Require(
                answer.Member == silo.Name,
                $"Outbox: {silo.Name} has answered {answer.Name} for {answer.Member}."
            );
            model.Accepted(answer.Name, answer.Member, answer.Value);
        }
        else if (result.Status == ExecutionStatus.Done)
        {
            run.Report.Count(GrainWitness.AnswersNotAwaited);
        }
        else if (!AccountCalls.MustResend(result)) // the next tick finds such a request again
        {
            run.Checker.Require(
                result.Status == ExecutionStatus.Rejected
                    && run.Checker.History.Current.Find(answer.Member)?.VotingKey != key,
                $"Outbox: the answer of {answer.Member} to {answer.Name} has a valid signature, but returned {result}."
            );
            if (answer.Member != silo.Name)
                run.Report.Count(GrainWitness.ForgedAnswersRefused);
        }
    }

    /// <param name="Value">Null for a refusal.</param>
    private sealed record Answer(Guid Id, string Name, string Member, int? Value);
}
