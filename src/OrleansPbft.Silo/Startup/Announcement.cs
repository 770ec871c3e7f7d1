using System.Globalization;
using System.Text;
using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Links;
using OrleansPbft.Silo.Api;
using OrleansPbft.Silo.Silos;

namespace OrleansPbft.Silo;

/// <summary>The text that a silo prints when it is ready, with its cluster and all its addresses.</summary>
internal static class Announcement
{
    public static string Of(IServiceProvider services, IReadOnlyList<string> addresses)
    {
        var cluster = services.GetRequiredService<PbftCluster>();
        var options = services.GetRequiredService<IOptions<PbftOptions>>().Value;
        var settings = services.GetRequiredService<Settings>();
        var self = services.GetService<ReplicaLinks>() is null ? null : services.GetRequiredService<ReplicaFolder>();
        var size = cluster.Options.Cluster;
        var kept =
            options.Durability == Durability.None
                ? "state in memory only, lost when this process ends"
                : $"journals in {Path.GetFullPath(options.JournalDirectory)}";
        var text = new StringBuilder();
        text.Append(
            CultureInfo.InvariantCulture,
            $"""
            OrleansPbft {SiloHost.Version}
              cluster      {cluster.Id}
              replicas     n = {size.Replicas}, f = {size.MaxFaulty}, quorum = {size.Quorum}
              service      {cluster.Service}; {kept}

            """
        );
        if (self is not null)
            text.Append(
                CultureInfo.InvariantCulture,
                $"  member       {self.Member} in epoch {cluster.Info.Epoch}, reached by others at {self.Address}\n"
            );
        foreach (var address in addresses)
        {
            if (self is not null && address.StartsWith(Uri.UriSchemeHttps, StringComparison.Ordinal))
            {
                text.Append(
                    CultureInfo.InvariantCulture,
                    $"  links        {address}  for peers and clients, TLS 1.3\n"
                );
                continue;
            }

            text.Append(
                CultureInfo.InvariantCulture,
                $"""
                  dashboard    {address}/
                  HTTP API     {address}/v1/status
                  OpenAPI      {address}{HttpApi.OpenApiPath}
                  health       {address}{HttpApi.LivePath}  {address}{HttpApi.ReadyPath}

                """
            );
            if (self is null)
                text.Append(
                    CultureInfo.InvariantCulture,
                    $"  client port  ws://{new Uri(address).Authority}{LinkFrame.ClientPath}\n"
                );
        }

        foreach (var address in services.GetServices<IHostedService>().OfType<MonitoringServer>().Single().Urls)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"  monitoring   {address}{MonitoringServer.MetricsPath}  {address}{HttpApi.LivePath}  {address}{HttpApi.ReadyPath}\n"
            );
        }

        if (settings.Http.Token.Length == 0 && settings.Urls.Exists(static url => !url.IsLoopback))
        {
            text.AppendLine(
                "  access       to the HTTP API only from this machine, because Pbft:Http:Token is not set"
            );
        }

        // The console tries port 5080 by itself.
        var where = new Uri(addresses[0]).Port == 5080 ? "" : $" --endpoint {addresses[0]}";
        var replicated = cluster.Service.Split(',');
        var example =
            replicated.Contains(nameof(Services.KeyValueStore)) ? "put greeting hello"
            : replicated.Contains(GrainCall.Service) ? "call"
            : null;
        text.AppendLine(
            example is null ? "Serving. Ctrl-C stops."
            : self is null ? $"Serving. Ctrl-C stops. Try: {LaunchCommands.Console} {example}{where}"
            : $"Serving. Ctrl-C stops. Clients connect to all replicas: {LaunchCommands.Console} --config cluster/client {example}"
        );
        return text.ToString();
    }
}
