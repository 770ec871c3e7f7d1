namespace OrleansPbft.Server;

/// <summary>Reads a setting that says where a web server listens.</summary>
internal static class ListenUrls
{
    /// <summary>Returns the valid addresses, and adds a problem for each invalid address.</summary>
    /// <param name="text">The setting's value: any number of addresses, separated by ';'.</param>
    public static List<Uri> Parse(string setting, string text, string example, ICollection<string> problems)
    {
        var urls = new List<Uri>();
        foreach (var url in text.Split(';', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            if (!Uri.TryCreate(url, UriKind.Absolute, out var uri) || uri is not { Scheme: "http", PathAndQuery: "/" })
            {
                problems.Add($"{setting} ('{url}') must be an address such as {example}, or several separated by ';'.");
            }
            else if (!IsAddressOrLocalhost(BindingAddress.Parse(url).Host))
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

    private static bool IsAddressOrLocalhost(string host) =>
        IPAddress.TryParse(host, out _) || host.Equals("localhost", StringComparison.OrdinalIgnoreCase);
}
