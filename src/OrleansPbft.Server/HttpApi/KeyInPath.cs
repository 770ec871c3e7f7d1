using System.Text;
using System.Text.Unicode;
using System.Web;
using Microsoft.AspNetCore.Http.Features;

namespace OrleansPbft.Server;

/// <summary>Reads a key of the key-value store from the raw, undecoded path of an HTTP request.</summary>
/// <remarks>
/// ASP.NET Core decodes the path, but keeps the escapes of <c>%2F</c> and of bytes that are not valid UTF-8. So
/// different keys could look the same in the decoded path.
/// </remarks>
internal static class KeyInPath
{
    private const string Prefix = "/v1/kv/";

    /// <summary>Reads the key.</summary>
    /// <param name="routed">
    /// The key as the framework decoded it, for servers that do not keep the original path.
    /// </param>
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
        var encoded = target[(start + Prefix.Length)..].Split('/', '?', '#')[0];

        // The decoder below would keep a malformed escape as it is, and would turn '+' into a space.
        var escapes = encoded.Split('%').Skip(1);
        if (!escapes.All(static rest => rest.Length >= 2 && rest[..2].All(char.IsAsciiHexDigit)))
        {
            throw new BadHttpRequestException(
                "The key contains a '%' that is not followed by two hexadecimal digits. Write a percent sign as %25."
            );
        }

        var key = HttpUtility.UrlDecodeToBytes(encoded.Replace("+", "%2B", StringComparison.Ordinal));
        return Utf8.IsValid(key)
            ? Encoding.UTF8.GetString(key)
            : throw new BadHttpRequestException("The key is not UTF-8.");
    }

    /// <summary>
    /// True if the path has a segment <c>.</c> or <c>..</c>. A proxy in front of the silo could take that for another
    /// path.
    /// </summary>
    private static bool HasDotSegments(string target)
    {
        var path = target.AsSpan();
        var end = path.IndexOfAny('?', '#');
        if (end >= 0)
            path = path[..end];
        foreach (var range in path.Split('/'))
        {
            if (path[range].ToString().Replace("%2e", ".", StringComparison.OrdinalIgnoreCase) is "." or "..")
                return true;
        }

        return false;
    }
}
