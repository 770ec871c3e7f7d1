using System.Net;
using System.Net.Sockets;

namespace OrleansPbft.Services;

/// <summary>Where the silo of a replica listens for its peers and for clients.</summary>
/// <param name="Host">A host name or an IP address. An IPv6 address has no brackets here.</param>
/// <param name="Port">1 to 65535.</param>
internal readonly record struct ReplicaAddress(string Host, int Port)
{
    private const int MaxHostLength = 253;
    private const int MaxLabelLength = 63;

    /// <summary>
    /// Reads what <see cref="ToString"/> writes, for example <c>host:port</c>, <c>192.0.2.1:7000</c> or
    /// <c>[2001:db8::1]:7000</c>.
    /// </summary>
    /// <remarks>
    /// Every silo and client makes a <see cref="Uri"/> of each agreed address. So this accepts only plain spellings,
    /// which <see cref="Uri"/> reads as the same host: no IPv6 zone, no short or octal IPv4 address, and only ASCII.
    /// </remarks>
    public static bool TryParse([NotNullWhen(true)] string? text, out ReplicaAddress address)
    {
        address = default;
        var colon = text?.LastIndexOf(':') ?? -1;
        if (
            colon < 1
            || !ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            || port == 0
        )
            return false;
        var isBracketed = text![..colon] is ['[', .., ']'];
        var host = isBracketed ? text[1..(colon - 1)] : text[..colon];
        if (isBracketed ? !IsIPv6(host) : !IsIPv4(host) && !IsHostName(host))
            return false;
        address = new(host, port);
        return true;
    }

    /// <summary>The address as cluster files have it.</summary>
    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{(Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host)}:{Port}"
        );

    private static bool IsIPv6(string host) =>
        host.All(static letter => char.IsAsciiHexDigit(letter) || letter == ':')
        && IPAddress.TryParse(host, out var ip)
        && ip.AddressFamily == AddressFamily.InterNetworkV6;

    private static bool IsIPv4(string host) =>
        IPAddress.TryParse(host, out var ip) && ip.AddressFamily == AddressFamily.InterNetwork && $"{ip}" == host;

    /// <summary>Validates a host name by RFC 1123, section 2.1, but also allows underscores and a final dot.</summary>
    private static bool IsHostName(string host)
    {
        var labels = (host.EndsWith('.') ? host[..^1] : host).Split('.');
        return host.Length <= MaxHostLength
            && labels.All(IsLabel)
            && !labels[^1].All(char.IsAsciiDigit)
            && !IPAddress.TryParse(host, out _);
    }

    private static bool IsLabel(string label) =>
        label.Length is > 0 and <= MaxLabelLength
        && char.IsAsciiLetterOrDigit(label[0])
        && label.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');
}
