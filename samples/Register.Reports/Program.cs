using System.Globalization;
using OrleansPbft;
using Register.Reports;

// docs/guides/register.md runs both commands.
switch (args)
{
    case ["year", var text, var folder, var key]
        when int.TryParse(text, CultureInfo.InvariantCulture, out var year) && year is > 1 and < 9999:
        return await YearlyReport.PrintAsync(year, folder, key);
    case ["follow", var organisation, var folder, var key]:
        await using (var client = await PbftClient.ConnectAsync(new() { Folder = folder, KeyFile = key }))
            await Follower.FollowAsync(client, organisation);
        return 0;
    default:
        await Console.Error.WriteLineAsync("Usage: year YEAR FOLDER KEY, or follow @DOMAIN FOLDER KEY");
        return 2;
}
