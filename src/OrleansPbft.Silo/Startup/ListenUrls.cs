using System.Net;

namespace OrleansPbft.Silo;

/// <summary>Reads a setting that says where a web server listens.</summary>
internal static class ListenUrls
{
    /// <summary>Returns the valid addresses, and adds a problem for each other one.</summary>
    /// <param name="setting">The setting's name.</param>
    /// <param name="text">Its value: any number of addresses, with ';'.</param>
    /// <param name="example">A valid value.</param>
    /// <param name="problems">Receives a sentence for each problem.</param>
    public static List<Uri> Parse(string setting, string text, string example, ICollection<string> problems)
    {
        var urls = new List<Uri>();
        foreach (var url in text.Split(';', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            if (!Uri.TryCreate(url, UriKind.Absolute, out var uri) || uri is not { Scheme: "http", PathAndQuery: "/" })
            {
                problems.Add($"{setting} ('{url}') must be an address such as {example}, or several separated by ';'.");
            }
            else if (
                BindingAddress.Parse(url).Host is var host
                && !IPAddress.TryParse(host, out _)
                && !host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
            )
            {
                problems.Add(
                    $"{setting} ('{url}') must have an IP address or localhost. "
                        + $"With another name the silo would listen on all addresses. If you want that, write http://0.0.0.0:{uri.Port}."
                );
            }
            else
            {
                urls.Add(uri);
            }
        }

        return urls;
    }
}
