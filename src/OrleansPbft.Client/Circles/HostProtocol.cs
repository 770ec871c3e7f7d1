namespace OrleansPbft.Client;

/// <summary>
/// How the programs of a party talk to its host: JSON over HTTP, on a Unix domain socket in a folder that only the host's
/// account can enter. So no port is open, and no token is needed.
/// </summary>
internal static class HostProtocol
{
    public const string Identity = "/identity";
    public const string Status = "/status";
    public const string AcceptRollback = "/accept-rollback";
    public const string Submit = "/submit";
    public const string Query = "/query";
    public const string Wait = "/wait";

    private const int MaxSocketBytes = 103; // of macOS, which allows the fewest

    public static JsonSerializerOptions Json => JsonSerializerOptions.Web;

    /// <exception cref="ArgumentException">The path is too long for a socket.</exception>
    public static string SocketOf(string folder) =>
        Path.GetFullPath(Path.Combine(folder, "run", "host")) is var path
        && System.Text.Encoding.UTF8.GetByteCount(path) <= MaxSocketBytes
            ? path
            : throw new ArgumentException(
                $"The socket {path} would have a path of more than {MaxSocketBytes} bytes. Move the folder, or name it by a shorter link."
            );
}

/// <param name="Circle">Stands in for a cluster's id in the position of a projection or a load. A renewal keeps it.</param>
internal sealed record HostIdentity(ClusterId Circle, ClientId Client, int MaxRequestBytes);

internal sealed record HostResult(ExecutionStatus Status, ReadOnlyMemory<byte> Data);

internal sealed record HostAnswer(HostResult[] Results, long Sequence, AnswerPath Path)
{
    public static HostAnswer Of(BundleAnswer answer) =>
        new(
            [.. answer.Results.Select(static result => new HostResult(result.Status, result.Data))],
            answer.Sequence.Value,
            answer.Path
        );

    public BundleAnswer ToBundle() =>
        new(
            [.. Results.Select(static result => new OperationResult(result.Status, result.Data))],
            view: default,
            new(Sequence),
            replicas: default
        )
        {
            Path = Path,
        };
}

/// <summary>An exception of the host's own client, with all that decides whether a caller may retry.</summary>
internal sealed record HostFailure(string Code, string Message, bool MayHaveExecuted)
{
    private const string Argument = "argument";

    public ExecutionStatus? Status { get; init; }

    public string? CallId { get; init; }

    public TimeSpan RetryAfter { get; init; }

    public bool IsFinal { get; init; }

    public static HostFailure Of(Exception failure) =>
        failure is PbftException known
            ? new(known.Code, known.Message, known.MayHaveExecuted)
            {
                Status = (known as PbftOperationException)?.Status,
                CallId = (known as PbftOutcomeUnknownException)?.CallId,
                RetryAfter = (known as PbftBusyException)?.RetryAfter ?? default,
                IsFinal = known.IsFinal,
            }
            : new(Argument, failure.Message, MayHaveExecuted: false);

    public Exception ToException() =>
        this switch
        {
            { Code: Argument } => new ArgumentException(Message),
            { Status: { } status } => new PbftOperationException(status, Message) { IsFinal = IsFinal },
            { CallId: { } id } => new PbftOutcomeUnknownException(id, Message),
            { Code: "no-quorum" } => new PbftTimeoutException(Message, MayHaveExecuted),
            { Code: "busy" } => new PbftBusyException(Message, RetryAfter, MayHaveExecuted),
            { Code: "unreachable" } => new PbftConnectionException(Message, MayHaveExecuted),
            _ => new PbftRefusedException(statusCode: 500, Code, Message)
            {
                MayHaveExecuted = MayHaveExecuted,
                IsFinal = IsFinal,
            },
        };
}
