using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A reminder of a grain.</summary>
/// <param name="Grain">The name of the grain's interface.</param>
/// <param name="Key">The grain's key.</param>
/// <param name="Name">The reminder's name.</param>
/// <param name="Due">When it is due, in microseconds of agreed time.</param>
/// <param name="Period">After how many more it is due again; 0 if it is not.</param>
internal sealed record Reminder(string Grain, string Key, string Name, long Due, long Period)
{
    /// <summary>
    /// The same reminder when it is due next after <paramref name="now"/>; null if it is not. What was missed is not
    /// made up for.
    /// </summary>
    public Reminder? After(Instant now) =>
        Period == 0 ? null : this with { Due = Due + ((((now.Microseconds - Due) / Period) + 1) * Period) };
}

/// <summary>The reminders of all grains, which are part of the replicated state.</summary>
internal sealed class Reminders(ServiceState state)
{
    private const string ByTime = "~due/";

    /// <summary>The reminder that is due first.</summary>
    public Reminder? First => All.FirstOrDefault();

    /// <summary>All reminders, in the order in which they are due.</summary>
    public IEnumerable<Reminder> All => state.Range<Reminder>(ByTime).Select(static one => one.Value!);

    /// <summary>Sets a reminder, in place of one with the same name.</summary>
    public void Set(Reminder reminder)
    {
        Cancel(reminder);
        state.Put(ById(reminder), reminder.Due);
        state.Put(InOrder(reminder, reminder.Due), reminder);
    }

    /// <summary>Forgets a reminder, if there is one with its name.</summary>
    public void Cancel(Reminder reminder)
    {
        if (!state.Contains(ById(reminder)))
            return;
        state.Delete(InOrder(reminder, state.Get<long>(ById(reminder))));
        state.Delete(ById(reminder));
    }

    // The length of the name separates it from the key, which can have any character.
    private static string ById(Reminder reminder) =>
        $"~reminder/{reminder.Grain}/{reminder.Name.Length.ToString(CultureInfo.InvariantCulture)}/{reminder.Name}{reminder.Key}";

    private static string InOrder(Reminder reminder, long due) =>
        string.Create(CultureInfo.InvariantCulture, $"{ByTime}{due:D20}{ById(reminder)}");
}
