namespace OrleansPbft.Admin;

/// <summary>
/// Exports the traces and metrics of the console or of a circle's host, if OTLP is configured. The trace of a request
/// begins with the client's span.
/// </summary>
internal static class ProcessTelemetry
{
    private const string SampleRatioKey = "Pbft:Telemetry:SampleRatio";
    private const double DefaultSampleRatio = 0.01; // the same as the silo's

    /// <summary>Starts the export, which ends when the result is disposed; null if nothing is exported.</summary>
    /// <remarks>A wrong setting only causes a notice. The process then works without an export.</remarks>
    public static TelemetryExport? Start(IConfiguration configuration, TextWriter notices, string service)
    {
        var settings = new OtlpSettings(configuration);
        foreach (var warning in settings.Warnings)
            notices.WriteLine(warning);
        if (!settings.Any)
            return null;
        foreach (var problem in settings.Problems)
            notices.WriteLine($"Nothing is exported: {problem}");
        if (settings.Problems.Count > 0)
            return null;
        var isRatio =
            double.TryParse(configuration[SampleRatioKey], CultureInfo.InvariantCulture, out var ratio)
            && ratio is >= 0 and <= 1;
        if (settings.Traces)
            TraceSampling.Ratio = isRatio ? ratio : DefaultSampleRatio;
        return TelemetryExport.Start(configuration, process => process.ExportProcess(settings, new(service)));
    }
}
