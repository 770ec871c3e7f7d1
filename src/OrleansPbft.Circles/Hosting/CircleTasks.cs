namespace OrleansPbft.Circles;

/// <summary>Does the commands of <c>pbft grains circle</c> that only read and write files.</summary>
internal static class CircleTasks
{
    public static CircleTaskResult CreateKeys(CircleTask.Keys task)
    {
        if (!Domain.IsName(task.Name))
            throw new ArgumentException(
                "A participant's name has small letters, digits, dots, dashes and underscores."
            );
        using var folder = new CircleFolder(task.Folder);
        var kept =
            folder.HasKeys && !task.IsNew
                ? "The folder has keys already, and keeps them. --new adds others."
                : $"Back up {folder.AddKeys()}, and show it to nobody. With it and the charter, you can restore all data.";
        var card = folder.WriteCard(task.Name);
        return new(
            [kept, $"{card} is public. Give it to the party that drafts the charter."],
            new() { ["card"] = card }
        );
    }

    public static CircleTaskResult Draft(CircleTask.Draft task, PrivateProgram program)
    {
        if (Path.Exists(task.Output))
            throw new IOException($"{task.Output} exists already. Nothing is overwritten, so give another --out.");
        using var folder = new CircleFolder(task.Folder);
        CircleParticipant[] participants =
        [
            .. from invited in task.Participants
            let file = CardFile.Load(invited.CardFile)
            select new CircleParticipant(file.Name, file.Card, invited.Roles) { IsGuest = invited.IsGuest },
        ];
        string[] known = [.. program.Roles, .. task.ExtraRoles ?? []];
        if (participants.SelectMany(static one => one.Roles).Except(known).FirstOrDefault() is { } unknown)
            throw new ArgumentException(
                $"No private grain has the role '{unknown}' in an attribute.{Spelling.Question(unknown, known)} If IsInRole checks it, add --extra-role {unknown}."
            );
        var previous = task.Renews is null ? null : Charter.Load(task.Renews);
        var own = folder.FindIn(participants)?.Keys ?? folder.Newest;
        var charter = previous is null
            ? Charter.Draft(own, participants, program.Identity, task.Needed)
            : Renew(previous);
        charter.Save(task.Output);
        return new(
            [
                .. Describe(charter, previous),
                $"Give {task.Output} to all participants. Compare the fingerprint with each of them, by another channel. Then each runs 'pbft grains circle host' with --charter and --fingerprint.",
            ],
            new()
            {
                ["circle"] = charter.Circle,
                ["fingerprint"] = charter.Fingerprint,
                ["file"] = task.Output,
            }
        );

        Charter Renew(Charter old) =>
            old.Renew(
                folder.FindIn(old.Participants)?.Keys
                    ?? throw new InvalidDataException(
                        $"{task.Renews} has no keys of {task.Folder}. Only a party can draft a renewal."
                    ),
                participants,
                program.Identity,
                task.Needed,
                task.Removals,
                own
            );
    }

    /// <summary>Accepts the task's charter if it has the fingerprint that the operator has compared.</summary>
    /// <returns>The refusal; null if the host can start.</returns>
    public static CircleTaskResult? Accept(CircleTask.Host task, PrivateProgram program)
    {
        if (task.Charter is null)
            return null;
        var charter = Charter.Load(task.Charter);
        using var folder = new CircleFolder(task.Folder);
        // An equal fingerprint protects nobody whose card was replaced, or was swapped with another.
        var self = folder.Check(charter);
        if (task.Fingerprint is null)
            return new(
                [
                    .. Describe(charter, folder.FindPrevious(charter)),
                    self is null ? "With this charter, you leave the circle." : $"Your keys are those of {self.Name}.",
                    "Nothing was accepted. If you agree, and each party has told you the same fingerprint, add --fingerprint.",
                ],
                null
            );
        if (!string.Equals(task.Fingerprint, charter.Fingerprint, StringComparison.OrdinalIgnoreCase))
            return new(
                [
                    $"{task.Charter} does not have the fingerprint {task.Fingerprint}, so nothing was accepted. It is another draft, or somebody has changed it. Without --fingerprint, this command shows it.",
                ],
                null
            );
        if (self is { IsGuest: false } && charter.Program != program.Identity)
            return new([charter.DescribeOtherProgram(program.Identity), "Nothing was accepted."], null);
        folder.Accept(charter);
        return null;
    }

    private static string[] Describe(Charter charter, Charter? previous) =>
        [
            $"circle {charter.Circle}, version {charter.Version}; confirmations for each call: {charter.Needed}",
            .. charter.Participants.Select(static one =>
                $"  {(one.IsGuest ? "guest" : "party")} {one.Name}, roles: {string.Join(", ", one.Roles.DefaultIfEmpty("none"))}"
            ),
            .. from old in previous?.Participants ?? []
            where !charter.Participants.Any(one => one.Name == old.Name)
            select $"  removes the {(old.IsGuest ? "guest" : "party")} {old.Name}",
            .. charter
                .Removals.Names.Order(StringComparer.Ordinal)
                .Select(static name => $"  allows the removal {name}"),
            $"  program {charter.Program}",
            $"fingerprint {charter.Fingerprint}",
        ];
}
