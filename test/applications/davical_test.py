"""DAViCal, a CalDAV server in PHP.

It connects for each request, and its reads call nested PL/pgSQL functions,
which pgweir must look up in the catalog.
"""
import base64
import re
import shutil

import scenario
from deployment import HOST, PASSWORD
from scenario import PACKAGES, expect_equal

FILES = PACKAGES / "davical/usr/share"
# In the order of DAViCal's create-database.sh.
SCHEMA = ("awl/dba/awl-tables.sql", "awl/dba/schema-management.sql",
          "davical/dba/davical.sql", "davical/dba/supported_locales.sql",
          "davical/dba/views/*.sql", "davical/dba/caldav_functions.sql",
          "davical/dba/rrule_functions.sql", "davical/dba/base-data.sql")
NEW_USER = """
WITH added AS (
  INSERT INTO usr (username, fullname, password)
  VALUES ('user{user}', 'User {user}', '**{password}') RETURNING *)
INSERT INTO principal (type_id, user_no, displayname, default_privileges)
SELECT 1, user_no, fullname, 0::bit(24) FROM added
"""
EVENTS = 4  # in each calendar
EVENT = """BEGIN:VCALENDAR
VERSION:2.0
PRODID:pgweir
BEGIN:VEVENT
UID:{uid}
DTSTAMP:20240501T120000Z
DTSTART:20240603T120000Z
DTEND:20240603T130000Z
RRULE:FREQ=DAILY;COUNT=3
SUMMARY:{summary}
END:VEVENT
END:VCALENDAR
""".replace("\n", "\r\n")
# Each of these requests lists all events of a calendar.
LISTINGS = (
    ("PROPFIND", '<propfind xmlns="DAV:"><prop><getetag/></prop></propfind>'),
    ("REPORT", """<calendar-query xmlns="urn:ietf:params:xml:ns:caldav">
       <prop xmlns="DAV:"><getetag/></prop>
       <filter><comp-filter name="VCALENDAR"><comp-filter name="VEVENT">
         <time-range start="20240601T000000Z" end="20240701T000000Z"/>
       </comp-filter></comp-filter></filter></calendar-query>"""))


class Davical(scenario.Application):
    name = "davical"
    tables = "usr|dav_principal|collection|caldav_data|calendar_item"
    minimum_share = 0.7

    def start(self):
        deployment = self.deployment
        for pattern in SCHEMA:
            for file in sorted(FILES.glob(pattern)):
                deployment.sql(file.read_text(), self.name)
        deployment.serve(
            self.name, self.port,
            ["php", "-d", "opcache.enable_cli=1", "-S", f"{HOST}:{self.port}",
             "-t", self.configure()],
            {"PHP_CLI_SERVER_WORKERS": str(len(scenario.USERS))},
            **deployment.account)
        for user in scenario.USERS:
            deployment.sql(NEW_USER.format(user=user, password=PASSWORD),
                           self.name)
            self.dav(user, "MKCALENDAR")
            for event in range(EVENTS):
                self.write(user, "initial", event)

    def configure(self):
        """Makes a configured copy of DAViCal, and returns its web root."""
        folder = self.deployment.folder
        for name in "awl", "davical":
            shutil.copytree(FILES / name, folder / name, symlinks=True)
        # The configuration of an installed DAViCal must not take precedence.
        loader = folder / "davical/htdocs/always.php"
        loader.write_text(
            loader.read_text().replace("/etc/davical", str(folder)))
        (folder / "config.php").write_text(
            f"<?php $c->pg_connect[] = 'dbname={self.name} user={self.name} "
            f"host={HOST} port={self.deployment.port}';\n")
        return loader.parent

    def dav(self, user, method, file="", body=None):
        login = base64.b64encode(f"user{user}:{PASSWORD}".encode()).decode()
        return self.request(
            method, f"/caldav.php/user{user}/meetings/{file}", body,
            {"Authorization": f"Basic {login}", "Depth": "1",
             "Content-Type": "text/calendar" if file else "text/xml",
             "User-Agent": "pgweir-test"})

    def read(self, user, step):
        method, body = LISTINGS[step % len(LISTINGS)]
        expect_equal(self.dav(user, method, body=body).count(".ics<"), EVENTS)

    def write(self, user, value, event=0):
        self.dav(user, "PUT", f"{event}.ics",
                 EVENT.format(uid=f"{user}-{event}", summary=value))

    def read_back(self, user):
        event = self.dav(user, "GET", "0.ics")
        return "".join(re.findall(r"SUMMARY:([^\r\n]*)", event))


if __name__ == "__main__":
    scenario.require(FILES)
    scenario.main(Davical)
