namespace OrleansPbft.Client;

/// <summary>Creates the exceptions with which calls fail.</summary>
internal sealed class CallErrors(Func<ClientContext> context)
{
    /// <summary>Follows a statement that replicas cannot be reached.</summary>
    public const string DownOrCutOff =
        "This machine cannot tell whether they are down, or only out of its reach (see 'pbft docs health down-or-out-of-reach').";

    /// <summary>The last exception that occurred while handling a message. A time-out reports it as the inner exception.</summary>
    public (Exception? Failure, Instant At) LastFailure { get; set; }

    /// <summary>Names the replicas without a connection, in sentences to append; empty if there are none.</summary>
    public static string DescribeLost(ClientContext context) =>
        context.Mailbox.Lost is { Count: > 0 } lost
            ? $" These replicas cannot be reached from here: {string.Join(", ", lost.ToIndexes())}. {DownOrCutOff}"
            : "";

    public PbftException Closed(bool wasSent) =>
        new PbftConnectionException(context().Transport.Problem ?? "The connection was closed.", wasSent);

    public PbftException QueueFull() =>
        new PbftBusyException(
            $"This client already has {context().Options.MaxWaitingCalls} requests waiting.",
            context().Options.RetransmitAfter,
            mayHaveExecuted: false
        );

    /// <param name="retryAfter">How long a busy cluster has advised to wait; zero if it has not.</param>
    public PbftException TimedOut(PendingCall call, TimeSpan retryAfter)
    {
        var seconds = $"{call.Timeout.TotalSeconds:0.###} s";
        var outcome = call.WasSent
            ? "The outcome is unknown: the operations may have been executed, or may be yet."
            : "Nothing was executed.";
        if (context().Transport.State != TransportState.Connected)
        {
            return new PbftConnectionException(
                context().Transport.Problem ?? $"There was no connection to the cluster within {seconds}.",
                call.WasSent
            );
        }

        if (retryAfter > TimeSpan.Zero)
            return new PbftBusyException(
                $"The cluster was too busy for {seconds}. {outcome}",
                retryAfter,
                call.WasSent
            );
        if (call.Request?.Session.Machine.FindDisagreement(call.Request.Number, out _) is { } operation)
            return Disagreement(operation);
        return new PbftTimeoutException(
            call.WasSent
                ? $"Fewer than {context().Cluster.WeakQuorum} replicas gave the same answer within {seconds}. {outcome}{DescribeLost(context())}"
                : $"The request timed out after {seconds} in the client's queue. {outcome}",
            call.WasSent,
            LastFailure.At >= call.Submitted ? LastFailure.Failure : null
        );
    }

    public PbftException Disagreement(int operation) =>
        new PbftFaultyClusterException(
            $"The replicas give different answers to operation {operation + 1} of this request, which other calls may share, "
                + $"and more of them differ than the {context().Cluster.MaxFaulty} that may be faulty."
        );

    /// <summary>Creates the exception for a reply on which f + 1 replicas agree, but which has no results for the request.</summary>
    public PbftException Refused(AcceptedReply accepted, bool isOfAnotherRequest) =>
        accepted.Reply.Status switch
        {
            _ when isOfAnotherRequest => new PbftSessionLostException(
                "The cluster executed another request under this one's number. Read what the operations would have changed before you repeat them."
            ),
            ReplyStatus.ResultDropped => new PbftResultDroppedException(accepted.Reply.Sequence),
            ReplyStatus.NotListed => new PbftNotListedException(context().Signer.Client, mayHaveExecuted: true),
            ReplyStatus.ExpiryTooFar => new PbftSessionLostException(
                $"This machine's clock is ahead. {Clocks(accepted.Reply)} Set the clock. The operations were not executed, "
                    + "but a faulty replica could replay them when that time comes."
            ),
            ReplyStatus.SessionUnknown => new PbftSessionLostException(
                "The request expired so long ago that the cluster cannot say whether it was executed. Read what the operations would have changed. "
                    + $"{Clocks(accepted.Reply)} If this machine's clock is behind, set it."
            ),
            ReplyStatus.BelowWindow or ReplyStatus.AboveWindow => new PbftSessionLostException(
                $"The cluster answered {accepted.Reply.Status}: whether the operations were executed is unknown. Read what they would have changed."
            ),
            var status => new PbftFaultyClusterException(
                $"Replicas {accepted.Agreed} agreed on an answer that no correct replica gives ({status})."
            ),
        };

    private string Clocks(Reply refusal) =>
        $"It is {context().WallTime.ToDateTimeOffset():u} here, and {AgreedTimeEncoding.Decode(refusal)?.ToDateTimeOffset():u} in the cluster.";
}
