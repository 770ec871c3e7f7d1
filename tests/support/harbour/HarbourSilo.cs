using OrleansPbft;

namespace Harbour;

/// <summary>The application's silo. Two environment variables let work pile up in the state.</summary>
internal static class HarbourSilo
{
    public static int Run(string[] args) => PbftHost.Run(args, static silo =>
        {
            var gate = Environment.GetEnvironmentVariable("HARBOUR_GATE");
            silo.Services.AddOutboxHandler<Survey, string>(
                (survey, context) => SurveyAsync(survey, gate, context.CancellationToken)
            );

            // If no silo polls, all scheduled work stays stored, as it does behind a long backlog.
            if (Environment.GetEnvironmentVariable("HARBOUR_PAUSED") is not null)
                silo.Services.Remove(
                    silo.Services.Single(static service =>
                        service.ImplementationType?.Name == "GrainsBackgroundService"
                    )
                );
        });

    /// <summary>Answers once the file <paramref name="gate"/> is gone.</summary>
    private static async Task<string> SurveyAsync(Survey survey, string? gate, CancellationToken cancellationToken)
    {
        while (File.Exists(gate))
            await Task.Delay(100, cancellationToken);
        return survey.Subject;
    }
}
