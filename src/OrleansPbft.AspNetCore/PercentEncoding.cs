using System.Text;
using System.Text.Unicode;
using System.Web;

namespace OrleansPbft.AspNetCore;

/// <summary>Decodes a part of a URL strictly. ASP.NET Core keeps a bad escape as text, so two keys would become one.</summary>
internal static class PercentEncoding
{
    public const string Rule =
        "is not UTF-8 in percent-encoding. Each '%' needs two hexadecimal digits, so write a percent sign as %25.";

    /// <summary>Returns null unless the text is percent-encoded UTF-8. A '+' stays as it is.</summary>
    public static string? Decode(string encoded)
    {
        var bytes = HttpUtility.UrlDecodeToBytes(encoded.Replace("+", "%2B", StringComparison.Ordinal));
        var escapes = encoded.Split('%').Skip(1);
        return
            escapes.All(static rest => rest.Length >= 2 && rest[..2].All(char.IsAsciiHexDigit)) && Utf8.IsValid(bytes)
            ? Encoding.UTF8.GetString(bytes)
            : null;
    }
}
