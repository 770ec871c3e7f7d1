namespace OrleansPbft.Node;

/// <summary>Turns a replica's events about grain calls into documents that are safe to show.</summary>
internal static class CallProblem
{
    private const int MaxNameLength = 300;
    private const int MaxCauseLength = 1500;

    /// <summary>Describes the problem that an event reports. Returns null if the event reports no new problem.</summary>
    /// <param name="isReplaying">
    /// Whether the replica is executing its journal. The failures in those batches were reported before the restart.
    /// </param>
    public static CallProblemDocument? Of(in ProtocolEvent what, Instant now, bool isReplaying)
    {
        var kind = what.Kind switch
        {
            ProtocolEventKind.NotAgreed or ProtocolEventKind.OutcomesDiffer when !isReplaying =>
                CallProblemDocument.NotAgreed,
            ProtocolEventKind.NotFinished when !isReplaying => CallProblemDocument.NotFinished,
            ProtocolEventKind.Outvoted => CallProblemDocument.Outvoted,
            ProtocolEventKind.CallAbandoned => CallProblemDocument.Abandoned,
            _ => null,
        };
        if (kind is null)
            return null;
        var (name, cause) = what.Call ?? new("a call", what.Detail);
        return new(
            kind,
            Call: Sanitize(name),
            what.Sequence.Value,
            At: now.ToDateTimeOffset(),
            Cause: cause is null ? null : Sanitize(cause, MaxCauseLength)
        );
    }

    /// <summary>
    /// Shortens and escapes text that a client may have chosen. The middle is cut, because a call's name has its key
    /// there, between the grain type and the method.
    /// </summary>
    public static string Sanitize(string text, int maxLength = MaxNameLength) =>
        TerminalText.EscapeLine(
            text.Length <= maxLength ? text : $"{text[..(maxLength / 2)]}...{text[^(maxLength / 2)..]}"
        );
}
