using System.Security.Cryptography;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.ClientConsole.Ledger;
using OrleansPbft.Journal;

namespace OrleansPbft.ClientConsole;

/// <summary>Turns exceptions into results of verbs. Only this class maps them to exit codes.</summary>
internal static class Failures
{
    /// <summary>Makes the result for an exception that users can cause; null for a defect of the program.</summary>
    public static VerbResult? Describe(Exception exception) =>
        exception switch
        {
            PbftTimeoutException timeout => Of(ExitCode.NoQuorum, timeout),
            PbftBusyException busy => Of(ExitCode.Busy, busy),
            PbftRefusedException { Status: 404 } missing => Of(ExitCode.NotFound, missing),
            PbftRefusedException { Status: 400 } refused => Of(ExitCode.Usage, refused),
            PbftRefusedException { Status: 401 } refused => VerbResult.Error(
                ExitCode.Failure,
                refused.Code,
                $"{refused.Message} The console takes it from the environment variable Pbft__Client__Token.",
                ("mayHaveExecuted", false)
            ),
            PbftOperationException { Details: { } thrown } failure => VerbResult.Error(
                ExitCode.Failure,
                failure.Code,
                failure.Message,
                ("mayHaveExecuted", false),
                ("exception", thrown.ClassName),
                ("fields", JsonObject.Create(thrown.Fields))
            ),
            PbftException other => Of(ExitCode.Failure, other),
            StartFailedException failure => VerbResult.Error(ExitCode.Failure, "not-started", failure.Lines),
            AuditFailedException failure => VerbResult.Error(ExitCode.Failure, "audit-failed", failure.Message),
            NotSupportedException { Message: LedgerClient.NoLedger } => VerbResult.Error(
                ExitCode.Failure,
                "no-ledger",
                LedgerClient.NoLedger
            ),
            UsageException usage => VerbResult.Error(ExitCode.Usage, "usage", usage.Message),
            ArgumentException refused => VerbResult.Error(ExitCode.Usage, "usage", WithoutParameter(refused)),
            FileNotFoundException missing => VerbResult.Error(ExitCode.Failure, "file", missing.Message),
            JournalException journal => VerbResult.Error(ExitCode.Failure, "file", journal.Message),
            IOException file => VerbResult.Error(ExitCode.Failure, "file", file.Message),
            InvalidDataException content => VerbResult.Error(ExitCode.Failure, "file", content.Message),
            CryptographicException key => VerbResult.Error(ExitCode.Failure, "key", key.Message),
            UnauthorizedAccessException file => VerbResult.Error(ExitCode.Failure, "file", file.Message),
            // That is how HttpClient reports its time-out.
            OperationCanceledException { InnerException: TimeoutException } late => Of(
                ExitCode.Failure,
                new PbftConnectionException($"The silo did not answer in time. {late.Message}", mayHaveExecuted: true)
            ),
            OperationCanceledException => VerbResult.Error(
                ExitCode.Failure,
                "stopped",
                "Stopped. Requests that were sent may still be executed.",
                ("mayHaveExecuted", true)
            ),
            _ => null,
        };

    private static VerbResult Of(int exitCode, PbftException failure) =>
        VerbResult.Error(exitCode, failure.Code, failure.Message, ("mayHaveExecuted", failure.MayHaveExecuted));

    private static string WithoutParameter(ArgumentException refused) =>
        refused.ParamName is null
            ? refused.Message
            : refused.Message.Replace($" (Parameter '{refused.ParamName}')", "", StringComparison.Ordinal);
}
