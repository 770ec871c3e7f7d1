namespace OrleansPbft.Silo;

/// <summary>The section <c>Pbft:Http</c>: limits and access for the silo's port and its HTTP API.</summary>
internal sealed class HttpOptions
{
    /// <summary>The section's name under <c>Pbft</c>.</summary>
    public const string Section = "Http";

    private const int MinTokenLength = 16;
    private const int MaxTokenLength = 256;

    /// <summary>
    /// The most connections at each address of the silo, including those of clients. One more replaces the least useful
    /// one.
    /// </summary>
    /// <value>2,048 by default; 16 to 65,536.</value>
    public int MaxConnections { get; set; } = 2048;

    /// <summary>The most operations that the HTTP API has under way. One more is answered with 429.</summary>
    /// <value>512 by default; 1 to 65,536.</value>
    public int MaxOperationsInFlight { get; set; } = 512;

    /// <summary>How many sessions the callers of the HTTP API share.</summary>
    /// <value>8 by default; 1 to 256, and at most the cluster's MaxSessions.</value>
    public int Sessions { get; set; } = 8;

    /// <summary>How long a connection may take to send the header of a request.</summary>
    /// <value>10 s by default; above 0, at most 10 min.</value>
    public TimeSpan HeadersTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a connection may be open without a request.</summary>
    /// <value>1 min by default; above 0, at most 1 h.</value>
    public TimeSpan KeepAliveTimeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>The most listeners to <c>/v1/events</c> at a time. One more is answered with 429.</summary>
    /// <value>16 by default; 1 to 1,024.</value>
    public int MaxEventStreams { get; set; } = 16;

    /// <summary>
    /// The token that callers must send to use the HTTP API, in the header <c>Authorization: Bearer</c>.
    /// </summary>
    /// <value>
    /// Empty by default. Then only programs on the silo's machine can use it. Otherwise 16 to 256 visible
    /// ASCII characters, which programs on that machine must send too.
    /// </value>
    public string Token { get; set; } = "";

    /// <summary>
    /// The host names, separated by ';', that requests may use for the silo beside <c>localhost</c>. Examples are the
    /// names of its machine or of a proxy.
    /// </summary>
    /// <value>
    /// Empty by default. Addresses are always allowed. Callers who use such a name need the token.
    /// </value>
    public string Hosts { get; set; } = "";

    /// <summary>The names in <see cref="Hosts"/>.</summary>
    internal string[] HostNames =>
        Hosts.Split(';', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>
    /// Lists everything that is wrong with these options, as sentences for people. Empty if nothing is.
    /// </summary>
    public IReadOnlyList<string> Problems()
    {
        var problems = new List<string>();
        Require(MaxConnections is >= 16 and <= 65_536, $"Http:MaxConnections ({MaxConnections}) must be 16 to 65536.");
        Require(
            MaxOperationsInFlight is >= 1 and <= 65_536,
            $"Http:MaxOperationsInFlight ({MaxOperationsInFlight}) must be 1 to 65536."
        );
        Require(Sessions is >= 1 and <= 256, $"Http:Sessions ({Sessions}) must be 1 to 256.");
        Require(MaxEventStreams is >= 1 and <= 1024, $"Http:MaxEventStreams ({MaxEventStreams}) must be 1 to 1024.");
        RequireTime(HeadersTimeout, nameof(HeadersTimeout), TimeSpan.FromMinutes(10));
        RequireTime(KeepAliveTimeout, nameof(KeepAliveTimeout), TimeSpan.FromHours(1));
        Require(
            Token.Length == 0
                || (
                    Token.Length is >= MinTokenLength and <= MaxTokenLength
                    && Token.All(static letter => letter is > ' ' and <= '~')
                ),
            // Never the token.
            $"Http:Token must be {MinTokenLength} to {MaxTokenLength} visible ASCII characters without spaces. To make one: openssl rand -hex 24"
        );
        foreach (var host in HostNames)
        {
            Require(
                Uri.CheckHostName(host) != UriHostNameType.Unknown,
                $"Http:Hosts ('{host}') must be host names without ports, separated by ';'."
            );
        }

        return problems;

        void RequireTime(TimeSpan value, string name, TimeSpan most) =>
            Require(
                value > TimeSpan.Zero && value <= most,
                $"Http:{name} ({value}) must be above 0, and at most {most}."
            );

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }
}
