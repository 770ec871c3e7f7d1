namespace OrleansPbft.Server;

/// <summary>One line of <c>Pbft:Http:Token</c>: a token, after the name that the log gives its holder.</summary>
/// <remarks>This type is not a record, because a record's <c>ToString</c> would print the secret.</remarks>
internal sealed class OperatorToken(string name, string secret)
{
    private const StringSplitOptions Trimmed = StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries;

    public string Name => name;

    public string Secret => secret;

    /// <summary>
    /// Stands for the token in a dashboard that has signed in with a code. So a stolen code gives no lasting secret.
    /// </summary>
    public string Session { get; } = NewSecret();

    /// <summary>Is cancelled when the token is withdrawn. It has no timer, so it needs no disposal.</summary>
    public CancellationTokenSource Withdrawal { get; } = new();

    /// <summary>Until when the token's requests have used up its rate in the <see cref="OperatorLog"/>, which guards this.</summary>
    public TimeSpan? PacedUntil { get; set; }

    public static string NewSecret() => RandomNumberGenerator.GetHexString(48, lowercase: true);

    /// <summary>Reads the lines that do not begin with '#'. <c>HttpOptions.Problems</c> validates them.</summary>
    public static OperatorToken[] Parse(string lines) =>
        [.. lines.Split('\n', Trimmed).Where(static line => line[0] != '#').Select(ParseLine)];

    private static OperatorToken ParseLine(string line) =>
        line.Split([' ', '\t'], 2, Trimmed) is [var name, var secret] ? new(name, secret) : new("operator", line);
}
