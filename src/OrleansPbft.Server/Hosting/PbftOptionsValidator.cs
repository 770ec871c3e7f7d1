namespace OrleansPbft.Server;

/// <summary>
/// Reports all problems of the configuration section <c>Pbft</c> at once, so that the operator needs to correct the
/// settings only once.
/// </summary>
internal sealed class PbftOptionsValidator(AddedServices services, IServiceProvider silo)
    : IValidateOptions<PbftOptions>
{
    public ValidateOptionsResult Validate(string? name, PbftOptions options)
    {
        var problems = new List<string>(options.ConfigurationProblems);
        Require(
            options.Replicas is 1 or (>= 4 and <= ClusterSize.MaxReplicas),
            $"Replicas ({options.Replicas}) must be 4 to {ClusterSize.MaxReplicas}, or 1 for development."
        );
        problems.AddRange(options.Protocol.Problems());
        if (Core.FormatVersions.FindUnsupported(options.Protocol) is { } unsupported)
            problems.Add(unsupported);
        if (GrainPages.FindProblem(options.Service, options.Protocol) is { } tooSmall)
            problems.Add(tooSmall);

        var chosen = options.Service.Split(',');
        if (PbftServices.FindProblem(options.Service, [.. services.Names]) is { } unknown)
            problems.Add(
                unknown
                    + (
                        chosen.Contains(GrainCall.Service) && !services.Names.Contains(GrainCall.Service)
                            ? " This program has no replicated grains. Start the silo that has them, as in: pbft cluster start FOLDER -- dotnet YOUR-SILO.dll"
                            : ""
                    )
            );
        Require(
            !chosen.Contains(ILedger.ServiceName),
            $"No service may have the ledger's name, {ILedger.ServiceName}."
        );
        if (RoleAuthorityOptions.FindProblems(options.RoleAuthorities).ToArray() is [_, ..] typed)
            problems.AddRange(typed);
        else if (!RoleAuthorityList.TryParse(options.RoleAuthority, out _, out var wrongId))
            problems.Add(RoleAuthorityOptions.Malformed + wrongId);
        Require(
            options.ClientTimeout > TimeSpan.Zero && options.ClientTimeout <= TimeSpan.FromHours(1),
            $"ClientTimeout ({options.ClientTimeout}) must be above 0, and at most 1 h."
        );
        if (options.JournalDirectoryProblem is { } home)
            problems.Add(home);
        Require(options.StateCacheMiB >= 1, $"StateCacheMiB ({options.StateCacheMiB}) must be 1 or more.");
        problems.AddRange(new SessionKeyOptions { Lifetime = options.SessionKeyLifetime }.Problems());
        Require(
            options.Telemetry.SampleRatio is >= 0 and <= 1,
            $"Telemetry:SampleRatio ({options.Telemetry.SampleRatio}) must be 0 to 1."
        );
        ListenUrls.Parse("Monitoring:Urls", options.Monitoring.Urls, MonitoringServer.ExampleUrl, problems);
        var offset = options.FaultInjection.ClockOffset;
        Require(
            FaultInjectionOptions.IsInRange(offset),
            $"FaultInjection:ClockOffset ({offset}) must be at most one day, ahead or behind."
        );
        Require(
            offset == TimeSpan.Zero || options.FaultInjection.Enabled,
            $"FaultInjection:ClockOffset ({offset}) needs FaultInjection:Enabled to be true."
        );
        problems.AddRange(IGrainsModule.Deployed?.FindProblems(silo) ?? []);
        return problems.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(problems);

        void Require(bool holds, string sentence)
        {
            if (!holds)
                problems.Add(sentence);
        }
    }
}
