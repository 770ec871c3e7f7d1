using System.Security.Cryptography;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.ClientConsole.Ledger;
using OrleansPbft.Journal;

namespace OrleansPbft.ClientConsole;

/// <summary>Turns exceptions into results of commands. Only this class maps them to exit codes.</summary>
internal static class Failures
{
    /// <summary>Makes the result for an exception that users can cause; null for a defect of the program.</summary>
    public static CommandOutput? Describe(Exception exception) =>
        exception switch
        {
            PbftTimeoutException timeout => Of(ExitCode.NoQuorum, timeout),
            PbftBusyException busy => Of(ExitCode.Busy, busy),
            PbftRefusedException { Status: 404 } missing => Of(ExitCode.NotFound, missing),
            PbftRefusedException { Status: 400 } refused => Of(ExitCode.Usage, refused),
            PbftRefusedException { Status: 401 } refused => CommandOutput.Error(
                ExitCode.Failure,
                refused.Code,
                $"{refused.Message} The console takes it from the environment variable Pbft__Client__Token.",
                ("mayHaveExecuted", false)
            ),
            PbftOperationException { Details: { } thrown } failure => CommandOutput.Error(
                ExitCode.Failure,
                failure.Code,
                failure.Message,
                ("mayHaveExecuted", false),
                ("exception", thrown.ClassName),
                ("fields", JsonObject.Create(thrown.Fields))
            ),
            PbftException other => Of(ExitCode.Failure, other),
            StartFailedException failure => CommandOutput.Error(ExitCode.Failure, "not-started", failure.Lines),
            AuditFailedException failure => CommandOutput.Error(ExitCode.Failure, "audit-failed", failure.Message),
            NotSupportedException { Message: LedgerClient.NoLedger } => CommandOutput.Error(
                ExitCode.Failure,
                "no-ledger",
                LedgerClient.NoLedger
            ),
            UsageException usage => CommandOutput.Error(ExitCode.Usage, "usage", usage.Message),
            ArgumentException refused => CommandOutput.Error(ExitCode.Usage, "usage", WithoutParameter(refused)),
            FileNotFoundException missing => CommandOutput.Error(ExitCode.Failure, "file", missing.Message),
            JournalException journal => CommandOutput.Error(ExitCode.Failure, "file", journal.Message),
            IOException file => CommandOutput.Error(ExitCode.Failure, "file", file.Message),
            InvalidDataException content => CommandOutput.Error(ExitCode.Failure, "file", content.Message),
            CryptographicException key => CommandOutput.Error(ExitCode.Failure, "key", key.Message),
            UnauthorizedAccessException file => CommandOutput.Error(ExitCode.Failure, "file", file.Message),
            // That is how HttpClient reports its time-out.
            OperationCanceledException { InnerException: TimeoutException } late => Of(
                ExitCode.Failure,
                new PbftConnectionException($"The silo did not answer in time. {late.Message}", mayHaveExecuted: true)
            ),
            OperationCanceledException => CommandOutput.Error(
                ExitCode.Failure,
                "stopped",
                "Stopped. Requests that were sent may still be executed.",
                ("mayHaveExecuted", true)
            ),
            _ => null,
        };

    private static CommandOutput Of(int exitCode, PbftException failure) =>
        CommandOutput.Error(exitCode, failure.Code, failure.Message, ("mayHaveExecuted", failure.MayHaveExecuted));

    private static string WithoutParameter(ArgumentException refused) =>
        refused.ParamName is null
            ? refused.Message
            : refused.Message.Replace($" (Parameter '{refused.ParamName}')", "", StringComparison.Ordinal);
}
