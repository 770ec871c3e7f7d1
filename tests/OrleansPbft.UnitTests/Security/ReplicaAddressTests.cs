using System.Net;
using OrleansPbft.Services;

namespace OrleansPbft.Security.Tests;

/// <summary>The addresses that people write on a command line.</summary>
public sealed class ReplicaAddressTests
{
    [Theory]
    [InlineData("127.0.0.1:7000", "127.0.0.1", 7000)]
    [InlineData("example.org:1", "example.org", 1)]
    [InlineData("[::1]:65535", "::1", 65535)]
    [InlineData("pbft_0.3rd-site.example.:7000", "pbft_0.3rd-site.example.", 7000)]
    public void An_address_is_a_host_and_a_port(string text, string host, int port)
    {
        Assert.True(ReplicaAddress.TryParse(text, out var address));
        Assert.Equal((host, port, text), (address.Host, address.Port, address.ToString()));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("example.org")]
    [InlineData(":7000")]
    [InlineData("example.org:0")]
    [InlineData("example.org:65536")]
    [InlineData("example.org:+5")]
    [InlineData("::1:7000")]
    [InlineData("[example.org]:7000")]
    [InlineData("exa mple:7000")]
    [InlineData("http://example.org:7000")]
    [InlineData("[[::1]]:7000")]
    [InlineData("[fe80::1%eth0]:7000")]
    [InlineData("[::1/64]:7000")]
    [InlineData("10.0.1:7000")]
    [InlineData("10.0.0.010:7000")]
    [InlineData("10.0.0.256:7000")]
    [InlineData("0x7f000001:7000")]
    [InlineData("example..org:7000")]
    [InlineData("bücher.example:7000")]
    public void An_invalid_address_does_not_parse(string? text) => Assert.False(ReplicaAddress.TryParse(text, out _));

    /// <summary>Every silo and client converts each member's address to a URI when it enters an epoch.</summary>
    [Fact]
    public void Every_address_that_parses_is_the_same_host_in_a_Uri()
    {
        string[] parts = ["a", "Z", "0", "9", "1.", "0x", "ff", "xn--", "-", "_", ".", ":", "::", "%", "[", "]"];
        var (random, accepted) = (new Random(1), new HashSet<UriHostNameType>());
        for (var i = 0; i < 100_000; i++)
        {
            var host = string.Concat(random.GetItems(parts, random.Next(1, 6)));
            var text = i % 2 == 0 ? $"{host}:7000" : $"[{host}]:7000";
            if (!ReplicaAddress.TryParse(text, out var address))
                continue;

            Assert.True(Uri.TryCreate($"wss://{address}/", UriKind.Absolute, out var uri), text);
            var isSame = IPAddress.TryParse(address.Host, out var ip)
                ? ip.Equals(IPAddress.Parse(uri.Host))
                : address.Host.Equals(uri.IdnHost, StringComparison.OrdinalIgnoreCase);
            Assert.True(isSame, $"{text} is {uri.IdnHost}");
            accepted.Add(uri.HostNameType);
        }

        Assert.Superset(
            new HashSet<UriHostNameType> { UriHostNameType.Dns, UriHostNameType.IPv4, UriHostNameType.IPv6 },
            accepted
        );
    }
}
