// The code of docs/guides/health.md.
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft;

namespace Snippets.Health;

public static class Examples
{
    public static void AddProbes(IHostApplicationBuilder builder)
    {
        builder.Services.AddHealthChecks().AddPbft();
    }
}
