using OrleansPbft.ClientConsole.Backups;
using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.ClientConsole.Ledger;
using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole;

/// <summary>Converts the exceptions that commands do not handle to error outputs with exit codes.</summary>
internal static class Failures
{
    /// <summary>Describes an exception that users can cause; null for a bug.</summary>
    public static CommandOutput? Describe(Exception exception) =>
        exception switch
        {
            PbftTimeoutException timeout => Of(ExitCode.NoQuorum, timeout),
            PbftOutcomeUnknownException unknown => Of(ExitCode.NoQuorum, unknown),
            PbftBusyException busy => Of(ExitCode.Busy, busy),
            PbftRefusedException { StatusCode: 404 } missing => Of(ExitCode.NotFound, missing),
            PbftRefusedException { StatusCode: 400 } refused => Of(ExitCode.Usage, refused),
            PbftRefusedException { StatusCode: 401 } refused => CommandOutput.Error(
                ExitCode.Failure,
                refused.Code,
                $"{refused.Message} The console reads the token from the environment variable Pbft__Client__Token, or else from the file token in your member's folder, if that file contains only one token. It needs none for a silo of your own account that has made its token itself.{(SiloHttp.Token is null ? $" {LocalTokens.WhereSearched}" : "")}",
                new { mayHaveExecuted = false }
            ),
            PbftOperationException { Details: { } thrown } failure => CommandOutput.Error(
                ExitCode.Failure,
                failure.Code,
                failure.Message,
                new
                {
                    mayHaveExecuted = false,
                    exception = thrown.ClassName,
                    thrown.Fields,
                }
            ),
            PbftRetiredKeysException retired => CommandOutput.Error(
                ExitCode.RetiredKeys,
                retired.Code,
                $"{retired.Message} The option for that is {Commands.LedgerCommands.TrustRetiredKeys}."
            ),
            PbftException other => Of(ExitCode.Failure, other),
            StartFailedException failure => CommandOutput.Error(ExitCode.Failure, "not-started", failure.Lines),
            OfflineTaskException failure => CommandOutput.Error(ExitCode.Failure, "file", failure.Lines),
            TableException failure => CommandOutput.Error(ExitCode.Failure, "file", failure.Lines),
            AuditFailedException failure => CommandOutput.Error(ExitCode.Failure, "audit-failed", failure.Message),
            NotSupportedException { Message: LedgerClient.NoLedger } => CommandOutput.Error(
                ExitCode.Failure,
                "no-ledger",
                LedgerClient.NoLedger
            ),
            UsageException usage => CommandOutput.Error(ExitCode.Usage, "usage", usage.Message),
            ArgumentException refused => CommandOutput.Error(ExitCode.Usage, "usage", WithoutParameter(refused)),
            JournalException or IOException or InvalidDataException or UnauthorizedAccessException =>
                CommandOutput.Error(ExitCode.Failure, "file", exception.Message),
            CryptographicException key => CommandOutput.Error(ExitCode.Failure, "key", key.Message),
            // HttpClient reports a time-out as a cancellation with an inner TimeoutException.
            OperationCanceledException { InnerException: TimeoutException } late => Of(
                ExitCode.Failure,
                new PbftConnectionException($"The silo did not answer in time. {late.Message}", mayHaveExecuted: true)
            ),
            OperationCanceledException => CommandOutput.Error(
                ExitCode.Failure,
                "stopped",
                "Stopped. Requests that were sent may still be executed.",
                new { mayHaveExecuted = true }
            ),
            _ => null,
        };

    /// <summary>Describes the failure of a command with several effects, together with what the command has done.</summary>
    /// <param name="failure">One that <see cref="Describe"/> knows.</param>
    /// <param name="hasEffects">False only if nothing before the failed step can have had an effect.</param>
    /// <param name="summary">What has run, and how to continue.</param>
    /// <param name="json">The same, as more members of the error.</param>
    public static CommandOutput EndedEarly(Exception failure, bool hasEffects, IEnumerable<string> summary, object json)
    {
        var cause = Describe(failure)!;
        var error = cause.Json["error"]!;
        // The usual advice, to start a cluster, does not fit a silo that has just answered.
        var message =
            hasEffects
            && failure is PbftConnectionException { MayHaveExecuted: false, InnerException: HttpRequestException }
                ? "The silo or host no longer answers."
                : $"{error["message"]}";
        return CommandOutput.Error(
            cause.ExitCode,
            $"{error["code"]}",
            [message, .. summary],
            new { mayHaveExecuted = hasEffects || (bool?)error["mayHaveExecuted"] == true },
            json
        );
    }

    private static CommandOutput Of(int exitCode, PbftException failure) =>
        CommandOutput.Error(exitCode, failure.Code, failure.Message, new { failure.MayHaveExecuted });

    private static string WithoutParameter(ArgumentException refused) =>
        refused.ParamName is null
            ? refused.Message
            : refused.Message.Replace($" (Parameter '{refused.ParamName}')", "", StringComparison.Ordinal);
}
