using Microsoft.Extensions.Options;

namespace OrleansPbft.Silo;

/// <summary>Reads the section <c>Pbft</c> into the options, and keeps the problems for the validator.</summary>
internal sealed class PbftOptionsBinder(IConfiguration configuration, IHostEnvironment environment)
    : IConfigureOptions<PbftOptions>
{
    public void Configure(PbftOptions options)
    {
        options.FaultInjection.Enabled = environment.IsDevelopment();
        StrictConfiguration.Bind(
            configuration.GetSection(PbftOptions.Section),
            options,
            options.ConfigurationProblems,
            PbftOptions.ForeignSections
        );
    }
}
