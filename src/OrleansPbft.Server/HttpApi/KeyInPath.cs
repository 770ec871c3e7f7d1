namespace OrleansPbft.Server;

/// <summary>Reads a key of the key-value store from the raw, undecoded path of an HTTP request.</summary>
/// <remarks>
/// ASP.NET Core decodes the path, but keeps the escapes of <c>%2F</c> and of bytes that are not valid UTF-8. So
/// different keys could look the same in the decoded path.
/// </remarks>
internal static class KeyInPath
{
    public const string Prefix = "/v1/kv/";
    public const string SlashRule = "Write a slash in a key as %2F.";

    /// <summary>Reads the key.</summary>
    /// <param name="routed">The key as the framework decoded it, for servers that do not keep the original path.</param>
    /// <exception cref="BadHttpRequestException">The key is not percent-encoded UTF-8.</exception>
    public static string Read(HttpContext context, string routed)
    {
        var target = context.Features.Get<IHttpRequestFeature>()?.RawTarget;
        return string.IsNullOrEmpty(target) ? routed : Decode(target);
    }

    /// <summary>Reads the key in a request's target, such as <c>/v1/kv/a%2Fb/increment?x=1</c>.</summary>
    internal static string Decode(string target)
    {
        var start = target.IndexOf(Prefix, StringComparison.OrdinalIgnoreCase);
        if (start < 0)
            throw new BadHttpRequestException(
                $"The path must be {Prefix} and the key, without any escapes before the key."
            );
        if (HasDotSegments(target))
            throw new BadHttpRequestException(
                "The path has a segment '.' or '..'. For a key of that name use the console or KeyValueClient."
            );
        var segments = target[(start + Prefix.Length)..].Split('?', '#')[0].Split('/');
        if (segments is [_, ""]) // routing ignores a last slash, so "users/" would be the key "users"
            throw new BadHttpRequestException($"The path ends with a slash. {SlashRule}");
        return PercentEncoding.Decode(segments[0])
            ?? throw new BadHttpRequestException($"The key {PercentEncoding.Rule}");
    }

    /// <summary>
    /// True if the path has a segment <c>.</c> or <c>..</c>. A proxy in front of the silo could take that for another
    /// path.
    /// </summary>
    private static bool HasDotSegments(string target) =>
        target.Split('?', '#')[0].Split('/').Any(static segment => PercentEncoding.Decode(segment) is "." or "..");
}
